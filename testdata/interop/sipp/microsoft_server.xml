<?xml version="1.0" encoding="UTF-8"?>
<!-- A Microsoft front end: it accepts IM sessions and NOTIFY requests, and answers a SUBSCRIBE with a BENOTIFY that says busy. -->
<scenario name="microsoft_server">
  <label id="wait"/>
  <recv request="INVITE" optional="true" next="invite"/>
  <recv request="ACK" optional="true" next="wait"/>
  <recv request="MESSAGE" optional="true" next="accept"/>
  <recv request="NOTIFY" optional="true" next="accept"/>
  <recv request="BYE" optional="true" next="accept"/>
  <recv request="SUBSCRIBE">
    <action>
      <ereg regexp=".*" search_in="hdr" header="From:" check_it="true" assign_to="watcher"/>
      <ereg regexp="sip:[^>]*" search_in="hdr" header="To:" check_it="true" assign_to="entity"/>
    </action>
  </recv>
  <send><![CDATA[
SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:];tag=lync
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:[local_ip]:[local_port];transport=tcp>
Expires: 7200
Content-Length: [len]

]]></send>
  <send next="wait"><![CDATA[
BENOTIFY sip:127.0.0.1 SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: <[$entity]>;tag=lync
To:[$watcher]
Call-ID: [call_id]
CSeq: 1 BENOTIFY
Max-Forwards: 70
Event: presence
Subscription-State: active;expires=7200
Content-Type: application/pidf+xml
Content-Length: [len]

<presence xmlns="urn:ietf:params:xml:ns:pidf" xmlns:dm="urn:ietf:params:xml:ns:pidf:data-model" xmlns:rpid="urn:ietf:params:xml:ns:pidf:rpid" entity="[$entity]">
<tuple id="0"><status><basic>open</basic></status></tuple><dm:person id="p"><rpid:activities><rpid:busy/></rpid:activities></dm:person></presence>
]]></send>
  <label id="invite"/>
  <send next="wait"><![CDATA[
SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:];tag=lync
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:[local_ip]:[local_port];transport=tcp>
Content-Type: application/sdp
Content-Length: [len]

v=0
o=- 0 0 IN IP4 [local_ip]
s=session
c=IN IP4 [local_ip]
t=0 0
m=message 5060 sip null
a=accept-types:text/plain multipart/alternative text/rtf text/html
]]></send>
  <label id="accept"/>
  <send next="wait"><![CDATA[
SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:]
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:[local_ip]:[local_port];transport=tcp>
Content-Length: [len]

]]></send>
</scenario>
