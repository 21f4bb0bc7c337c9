<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Fangnetz web interface</short>
  <description>HTTPS access to luci.</description>
  <port protocol="tcp" port="8084"/>
</service>
