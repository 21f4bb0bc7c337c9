<?xml version="1.0"?>
<clustat version="4.1.1">
  <cluster name="attic" id="3141" generation="4"/>
  <quorum quorate="1" groupmember="0"/>
  <nodes>
    <node name="trunk" state="1" local="1" estranged="0" rgmanager="0" rgmanager_master="0" qdisk="0" nodeid="0x00000001"/>
  </nodes>
</clustat>
