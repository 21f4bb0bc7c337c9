<?xml version="1.0"?>
<clustat version="4.1.1">
  <cluster name="orchard" id="14010" generation="16"/>
  <quorum quorate="1" groupmember="1"/>
  <nodes>
    <node name="quince" state="1" local="1" estranged="0" rgmanager="1" rgmanager_master="1" qdisk="0" nodeid="0x00000001"/>
    <node name="medlar" state="1" local="0" estranged="0" rgmanager="1" rgmanager_master="0" qdisk="0" nodeid="0x00000002"/>
  </nodes>
  <groups>
    <group name="service:cider" state="112" state_str="started"  owner="medlar" last_owner="quince" restarts="1" last_transition="1223400000" last_transition_str="Tue Oct  7 12:20:00 2008"/>
    <group name="vm:scales" state="114" state_str="failed"  owner="none" last_owner="medlar" restarts="0" last_transition="1224500000" last_transition_str="Mon Oct 20 05:53:20 2008"/>
  </groups>
</clustat>
