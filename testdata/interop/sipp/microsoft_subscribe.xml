<?xml version="1.0" encoding="UTF-8"?>
<!-- A Microsoft server subscribes to a user. The NOTIFY requests go to microsoft_server.xml. -->
<scenario name="microsoft_subscribe">
  <send><![CDATA[
SUBSCRIBE sip:[service]@[field0] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "Lync User" <sip:[field1]>;tag=[pid]m[call_number];epid=01010101
To: <sip:[service]@[field0]>
Call-ID: [call_id]
CSeq: 1 SUBSCRIBE
Contact: <sip:[field1];opaque=user:epid:Zm9v;gruu>
Max-Forwards: 70
User-Agent: UCCAPI/16.0 OC/16.0 (Skype for Business)
Event: presence
Accept: application/msrtc-event-categories+xml, text/xml+msrtc.pidf, application/xpidf+xml, application/pidf+xml, application/rlmi+xml, multipart/related
Supported: com.microsoft.autoextend
Supported: ms-benotify
Proxy-Require: ms-benotify
Supported: ms-piggyback-first-notify
Content-Length: [len]

]]></send>
  <recv response="200"/>
</scenario>
