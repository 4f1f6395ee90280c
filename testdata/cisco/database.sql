-- An external database of Cisco IM and Presence: invented rows in the shape of real ones, for the users alice, bob and carol of example.test.
--   psql URL -f database.sql
--   muster cisco import --conference conference.example.test URL
-- Result: the open room lobby with 2 messages, the hidden members-only room board (alice, bob) with 1, the locked room
-- legacy, 4 messages between alice and bob, and 1 to alice from a federated user. The folder export has a second site as CSV files.
CREATE TABLE tc_rooms (room_jid varchar(3071) PRIMARY KEY, creator_jid varchar(3071) NOT NULL, subject varchar(255) NOT NULL, type varchar(32) NOT NULL,
    config text NOT NULL, spacket text NOT NULL, start_msg_id bigint NOT NULL DEFAULT 0, next_msg_id bigint NOT NULL DEFAULT 0);
CREATE TABLE tc_users (room_jid varchar(3071) NOT NULL, real_jid varchar(3071) NOT NULL, role varchar(32) NOT NULL, affiliation varchar(32) NOT NULL,
    nick_jid varchar(3071) NOT NULL DEFAULT '', reason varchar(255) NOT NULL DEFAULT '', initiator_jid varchar(3071) NOT NULL DEFAULT '');
CREATE TABLE tc_msgarchive (msg_id bigint NOT NULL, to_jid varchar(3071) NOT NULL, from_jid varchar(3071) NOT NULL, nick_jid varchar(3071) NOT NULL,
    sent_date timestamp NOT NULL, msg_type varchar(1) NOT NULL, body_len int, message_len int,
    body_string varchar(4000), message_string varchar(4000), body_text text, message_text text);
CREATE TABLE jm (to_jid varchar(3071) NOT NULL, from_jid varchar(3071) NOT NULL, sent_date timestamp NOT NULL, subject varchar(128), thread_id varchar(128),
    msg_type varchar(1) NOT NULL, direction varchar(1) NOT NULL, body_len int, message_len int,
    body_string varchar(4000), message_string varchar(4000), body_text text, message_text text, history_flag varchar(1) DEFAULT 'N');
CREATE TABLE aft_log (jid varchar(3071), to_jid varchar(3071), method varchar(63), real_filename varchar(511), file_server varchar(511), file_path varchar(511),
    timestampvalue timestamp);

INSERT INTO tc_rooms
SELECT room || '@conference-2-StandAloneCluster1a2b3.example.test', 'alice@example.test', subject, type,
       CASE WHEN name IS NULL THEN '' ELSE format('<x type="submit" xmlns="jabber:x:data">'
           '<field type="boolean" var="persistent"><value>1</value></field><field type="text-single" var="max-persistent-history"><value>15</value></field>'
           '<field type="boolean" var="open-membership"><value>%3$s</value></field><field type="boolean" var="members-only"><value>%2$s</value></field>'
           '<field type="boolean" var="allow-gc"><value>1</value></field><field type="boolean" var="anonymous"><value>0</value></field>'
           '<field var="show-unavailable"><value>1</value></field><field type="list-single" var="invite-role"><value>participant</value></field>'
           '<field type="boolean" var="password"><value>0</value></field><field type="text-private" var="secret"><value/></field>'
           '<field type="list-single" var="subject-acl"><value>moderator</value></field><field type="boolean" var="strip-xhtml"><value>0</value></field>'
           '<field type="boolean" var="moderated-room"><value>0</value></field><field var="muc#roomconfig_roomname"><value>%1$s</value></field>'
           '</x>', name, closed, 1 - closed) END,
       CASE subject WHEN '' THEN '' ELSE format('<message type="groupchat"><subject>%s</subject></message>', subject) END
  FROM (VALUES ('lobby', 'Lobby', 'Welcome', 'persistent', 0), ('board', 'Board', 'Budget 2025', 'persistent', 1),
               ('legacy', NULL, '', 'persistent', 0), ('chat8841', NULL, '', 'ad-hoc', 0)) r(room, name, subject, type, closed);

INSERT INTO tc_users
SELECT room || '@conference-2-StandAloneCluster1a2b3.example.test', who, role, affiliation
  FROM (VALUES ('lobby', 'alice@example.test', 'none', 'owner'), ('lobby', 'alice@example.test/k2v8qm1xzp', 'none', 'owner'),
               ('lobby', 'bob@example.test', 'none', 'member'), ('lobby', 'carol@example.test/jabber_103', 'participant', 'none'),
               ('lobby', 'mallory@example.test', 'none', 'outcast'), ('board', 'alice@example.test', 'none', 'owner'),
               ('board', 'bob@example.test', 'none', 'admin'), ('legacy', 'alice@example.test', 'none', 'owner')) u(room, who, role, affiliation);
UPDATE tc_users SET nick_jid = room_jid || '/' || initcap(split_part(real_jid, '@', 1)) || ' Example', initiator_jid = room_jid,
       reason = CASE WHEN real_jid LIKE '%/%' AND role = 'none' THEN 'creation' ELSE '' END;

INSERT INTO tc_msgarchive (msg_id, to_jid, from_jid, nick_jid, sent_date, msg_type, body_string, message_string)
SELECT id, jid, who || '@example.test', jid || '/' || initcap(who), sent::timestamp, left(type, 1), body,
       format('<message from="%s@example.test/jabber_101" to="%s" type="%s" id="r%s"><body>%s</body></message>', who, jid, type, id, body)
  FROM (VALUES (1, 'lobby', 'alice', '2024-03-05 08:00:00.125', 'groupchat', 'Good morning, everyone'),
               (2, 'lobby', 'bob', '2024-03-05 08:01:00', 'groupchat', 'Grüße aus München'),
               (3, 'lobby', 'bob', '2024-03-05 08:02:00', 'chat', 'Just between us'),
               (1, 'board', 'alice', '2024-03-06 14:00:00', 'groupchat', 'The budget is approved')) m(id, room, who, sent, type, body),
       concat(room, '@conference-2-StandAloneCluster1a2b3.example.test') jid;

INSERT INTO jm (to_jid, from_jid, sent_date, msg_type, direction, body_string, message_string)
SELECT recipient, sender, sent::timestamp, 'c', direction, body,
       format('<message from="%s" to="%s" type="chat" id="%s">%s%s</message>', sender, recipient, id, '<body>' || body || '</body>', extra)
  FROM (VALUES ('alice@example.test/jabber_101', 'bob@example.test', '2024-03-05 09:14:59.990', 'I', 'm1', 'Lunch at noon?', ''),
               ('alice@example.test/jabber_101', 'bob@example.test/jabber_102', '2024-03-05 09:15:00.020', 'O', 'm1', 'Lunch at noon?', ''),
               ('alice@example.test/jabber_101', 'bob@example.test/phone', '2024-03-05 09:15:00.050', 'O', 'm1', 'Lunch at noon?', ''),
               ('bob@example.test/jabber_102', 'alice@example.test', '2024-03-05 09:15:20', 'I', 'm2', NULL, '<composing xmlns="http://jabber.org/protocol/chatstates"/>'),
               ('bob@example.test/jabber_102', 'alice@example.test', '2024-03-05 09:15:31', 'I', '', 'ok', ''),
               ('bob@example.test/jabber_102', 'alice@example.test', '2024-03-05 09:15:33', 'I', '', 'ok', ''),
               ('alice@example.test/jabber_101', 'bob@example.test', '2024-03-05 19:00:00.400', 'I', 'm4', 'See you tomorrow', ''),
               ('alice@example.test/jabber_101', 'bob@example.test/jabber_102', '2024-03-06 07:30:00', 'O', 'm4', 'See you tomorrow', '<delay xmlns="urn:xmpp:delay" stamp="2024-03-05T19:00:00Z"/>'),
               ('pat@partner.test/desk', 'alice@example.test/jabber_101', '2024-03-07 09:59:59.980', 'O', 'p1', 'The offer is on its way', ''),
               ('pat@partner.test/desk', 'alice@example.test/phone', '2024-03-07 10:00:00.010', 'O', 'p1', 'The offer is on its way', '')
       ) m(sender, recipient, sent, direction, id, body, extra);

-- A value is in one of its two columns, and the other one is empty.
UPDATE tc_msgarchive SET body_len = length(body_string), message_len = length(message_string), body_text = '', message_text = '';
UPDATE jm SET body_string = coalesce(body_string, ''), body_len = coalesce(length(body_string), 0), message_len = length(message_string), body_text = '', message_text = '';
UPDATE jm SET body_text = body_string, message_text = message_string, body_string = '', message_string = '' WHERE from_jid LIKE 'pat@%';
