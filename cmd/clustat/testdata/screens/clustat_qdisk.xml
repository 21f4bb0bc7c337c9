<?xml version="1.0"?>
<clustat version="4.1.1">
  <cluster name="harbour" id="13371" generation="412"/>
  <quorum quorate="1" groupmember="1"/>
  <nodes>
    <node name="pilot" state="1" local="0" estranged="0" rgmanager="1" rgmanager_master="0" qdisk="0" nodeid="0x00000002"/>
    <node name="tug" state="0" local="0" estranged="0" rgmanager="0" rgmanager_master="0" qdisk="0" nodeid="0x00000007"/>
    <node name="ferry" state="1" local="1" estranged="0" rgmanager="1" rgmanager_master="0" qdisk="0" nodeid="0x0000001e"/>
    <node name="dinghy" state="1" local="0" estranged="1" rgmanager="0" rgmanager_master="0" qdisk="0" nodeid="0x00000029"/>
    <node name="/dev/block/253:7" state="1" local="0" estranged="0" rgmanager="0" rgmanager_master="0" qdisk="1" nodeid="0x00000000"/>
  </nodes>
  <groups>
    <group name="service:beacon" state="112" state_str="started" flags="1" flags_str="frozen" owner="ferry" last_owner="tug" restarts="2" last_transition="1360134489" last_transition_str="Wed Feb  6 12:38:09 2013"/>
    <group name="service:horn" state="119" state_str="disabled" flags="0" flags_str="" owner="none" last_owner="pilot" restarts="0" last_transition="1385251141" last_transition_str="Sun Nov 24 05:29:01 2013"/>
    <group name="vm:tides" state="110" state_str="stopped" flags="0" flags_str="" owner="none" last_owner="none" restarts="0" last_transition="0" last_transition_str="Thu Jan  1 05:30:00 1970"/>
  </groups>
</clustat>
