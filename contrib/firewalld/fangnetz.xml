<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Fangnetz cluster traffic</short>
  <description>corosync, live migration through SSH, and DLM. Allow it only from the cluster nodes, because DLM does not authenticate its peers.</description>
  <port protocol="udp" port="5405"/>
  <port protocol="tcp" port="22"/>
  <port protocol="tcp" port="21064"/>
  <port protocol="sctp" port="21064"/>
</service>
