<?xml version="1.0" encoding="UTF-8"?>
<!-- A Microsoft client opens an IM session with its first text in the INVITE, types, writes and hangs up. -->
<scenario name="microsoft_session">
  <send><![CDATA[
INVITE sip:[service]@[field0] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "Lync User" <sip:[field1]>;tag=[pid]m[call_number];epid=01010101
To: <sip:[service]@[field0]>
Call-ID: [call_id]
CSeq: 1 INVITE
Contact: <sip:[field1];opaque=user:epid:Zm9v;gruu>
Max-Forwards: 70
User-Agent: UCCAPI/16.0 OC/16.0 (Skype for Business)
Supported: ms-sender
Ms-Conversation-ID: AcwZm9v
ms-text-format: text/plain; charset=UTF-8;msgr=WAAtAE0ATQBTAA==;ms-body=SW4gdGhlIElOVklURQ==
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
  <recv response="200">
    <action>
      <ereg regexp=".*" search_in="hdr" header="To:" check_it="true" assign_to="to"/>
      <ereg regexp="ms-text-format" search_in="hdr" header="Supported:" check_it="true" assign_to="taken"/>
    </action>
  </recv>
  <send><![CDATA[
ACK sip:[service]@[field0] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "Lync User" <sip:[field1]>;tag=[pid]m[call_number];epid=01010101
To:[$to]
Call-ID: [call_id]
CSeq: 1 ACK
Contact: <sip:[field1];opaque=user:epid:Zm9v;gruu>
Max-Forwards: 70
User-Agent: UCCAPI/16.0 OC/16.0 (Skype for Business)
Content-Length: [len]

]]></send>
  <send><![CDATA[
INFO sip:[service]@[field0] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "Lync User" <sip:[field1]>;tag=[pid]m[call_number];epid=01010101
To:[$to]
Call-ID: [call_id]
CSeq: 2 INFO
Contact: <sip:[field1];opaque=user:epid:Zm9v;gruu>
Max-Forwards: 70
User-Agent: UCCAPI/16.0 OC/16.0 (Skype for Business)
Content-Type: application/xml
Content-Length: [len]

<?xml version="1.0"?><KeyboardActivity><status status="type"/></KeyboardActivity>
]]></send>
  <recv response="200"/>
  <send><![CDATA[
MESSAGE sip:[service]@[field0] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "Lync User" <sip:[field1]>;tag=[pid]m[call_number];epid=01010101
To:[$to]
Call-ID: [call_id]
CSeq: 3 MESSAGE
Contact: <sip:[field1];opaque=user:epid:Zm9v;gruu>
Max-Forwards: 70
User-Agent: UCCAPI/16.0 OC/16.0 (Skype for Business)
Content-Type: text/plain; charset=UTF-8;msgr=WAAtAE0ATQBTAA==
Content-Length: [len]

In the session]]></send>
  <recv response="200"/>
  <send><![CDATA[
BYE sip:[service]@[field0] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
From: "Lync User" <sip:[field1]>;tag=[pid]m[call_number];epid=01010101
To:[$to]
Call-ID: [call_id]
CSeq: 4 BYE
Contact: <sip:[field1];opaque=user:epid:Zm9v;gruu>
Max-Forwards: 70
User-Agent: UCCAPI/16.0 OC/16.0 (Skype for Business)
Content-Length: [len]

]]></send>
  <recv response="200"/>
  <Reference variables="taken"/>
</scenario>
