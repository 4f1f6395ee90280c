-- The tables of Cisco IM and Presence (Database Setup Guide, chapter "Database Tables") as views. Times are UTC.
-- This file replaces the views of every earlier revision in place, so add columns only at the end, and raise viewsRevision.

-- Each message once: exported or pending, without MAM's copies of a recorded private room message.
CREATE OR REPLACE VIEW muster.all_messages AS
SELECT sent_at, number, type, sender, recipient, room, from_jid, to_jid, real_from, message_id, subject, thread, body,
       CASE WHEN raw_only THEN encode(stanza, 'escape') ELSE convert_from(stanza, 'UTF8') END AS xml
  FROM muster.messages m
 WHERE type NOT IN ('join', 'leave', 'upload', 'download', 'history', 'publish', 'stopped-wall', 'stopped-policy')
   AND (recorded OR type <> 'private' OR NOT EXISTS (
        SELECT FROM muster.messages r
         WHERE r.sent_at BETWEEN m.sent_at - interval '10 s' AND m.sent_at + interval '10 s'
           AND r.recorded AND r.room = m.room AND r.body IS NOT DISTINCT FROM m.body))
UNION ALL
SELECT sent_at, NULL, type, sender, recipient, CASE type WHEN 'groupchat' THEN recipient END, from_jid, to_jid, NULL, message_id, subject, thread, body,
       CASE WHEN raw_only THEN encode(stanza, 'escape') ELSE convert_from(stanza, 'UTF8') END
  FROM muster.pending p
 WHERE NOT EXISTS (
        SELECT FROM muster.messages m
         WHERE m.sender = p.sender
           AND m.sent_at >= p.sent_at - CASE WHEN p.message_id IS NULL THEN interval '0' ELSE interval '10 min' END
           AND p.recipient IN (m.recipient, m.room)
           AND m.message_id IS NOT DISTINCT FROM p.message_id AND m.body IS NOT DISTINCT FROM p.body
        OFFSET 0);

-- As in Cisco's table, a message has an inbound row, and an outbound one if that is configured. updateViews fills in the directions.
CREATE OR REPLACE VIEW muster.jm AS
SELECT to_jid, coalesce(real_from, from_jid) AS from_jid, sent_at AT TIME ZONE 'UTC' AS sent_date, subject, thread AS thread_id,
       CASE WHEN room = recipient AND to_jid NOT LIKE '%/%' THEN 'g'
            ELSE coalesce(substring(xml FROM '^<message[^>]* type=["'']([cegh])'), 'n') END COLLATE "default" AS msg_type, d.direction,
       coalesce(length(body), 0) AS body_len, length(xml) AS message_len,
       CASE WHEN length(body) <= 4000 THEN body END AS body_string, CASE WHEN length(xml) <= 4000 THEN xml END AS message_string,
       CASE WHEN length(body) > 4000 THEN body END AS body_text, CASE WHEN length(xml) > 4000 THEN xml END AS message_text,
       'N'::text AS history_flag, sent_at
  FROM muster.all_messages, (VALUES /* directions */) d(direction);

CREATE OR REPLACE VIEW muster.tc_msgarchive AS
SELECT number AS msg_id, room AS to_jid, coalesce(real_from, from_jid) AS from_jid, sent_at AT TIME ZONE 'UTC' AS sent_date,
       'g'::text AS msg_type, subject, coalesce(length(body), 0) AS body_len, length(xml) AS message_len,
       CASE WHEN length(body) <= 4000 THEN body END AS body_string, CASE WHEN length(xml) <= 4000 THEN xml END AS message_string,
       CASE WHEN length(body) > 4000 THEN body END AS body_text, CASE WHEN length(xml) > 4000 THEN xml END AS message_text, sent_at,
       from_jid AS nick_jid
  FROM muster.all_messages
 WHERE room = recipient AND type <> 'private';

CREATE OR REPLACE VIEW muster.tc_messages AS
SELECT msg_id, to_jid AS room_jid, sent_date AS stamp, coalesce(message_string, message_text) AS msg, sent_at
  FROM muster.tc_msgarchive;

CREATE OR REPLACE VIEW muster.tc_rooms AS
SELECT jid AS room_jid, (SELECT min(a.jid) FROM muster.affiliations a WHERE a.room = r.jid AND a.affiliation = 'owner') AS creator_jid,
       subject, 'persistent'::text AS type, config, created,
       CASE subject WHEN '' THEN '' ELSE '<message type="groupchat"><subject>' ||
            replace(replace(replace(subject, '&', '&amp;'), '<', '&lt;'), '>', '&gt;') || '</subject></message>' END AS spacket,
       coalesce((SELECT number FROM muster.messages m WHERE m.recipient = r.jid ORDER BY sent_at, number LIMIT 1), 0) AS start_msg_id,
       coalesce((SELECT number + 1 FROM muster.messages m WHERE m.recipient = r.jid ORDER BY sent_at DESC, number DESC LIMIT 1), 0) AS next_msg_id
  FROM muster.rooms r;

CREATE OR REPLACE VIEW muster.tc_users AS
SELECT room AS room_jid, jid AS real_jid,
       CASE affiliation WHEN 'owner' THEN 'moderator' WHEN 'admin' THEN 'moderator' WHEN 'member' THEN 'participant' ELSE 'none' END AS role,
       affiliation, room || '/' || nullif(nickname, '') AS nick_jid, ''::text AS reason, ''::text AS initiator_jid
  FROM muster.affiliations;

-- Only partitions that are created from now on get this index, because building it would stop the export of a large archive.
CREATE INDEX IF NOT EXISTS messages_with_files ON ONLY muster.messages (sent_at) WHERE files IS NOT NULL;

-- Cisco's guides spell the methods both Post and POST, so the column ignores case. That requires a server with ICU.
DO $$ BEGIN
    CREATE COLLATION IF NOT EXISTS muster.any_case (provider = icu, locale = '@colStrength=secondary', deterministic = false);
EXCEPTION WHEN feature_not_supported THEN
    CREATE COLLATION muster.any_case FROM "C";
END $$;

-- PostgreSQL's pattern operators refuse such a collation, so the column has a domain with its own, which ignore case too.
-- Without ICU, so do = and <>. Operators are found through search_path, so they are also created in public if that is permitted.
DO $$ DECLARE op record; operand text; home text; BEGIN
    IF to_regtype('muster.transfer_method') IS NOT NULL THEN
        RETURN;
    END IF;
    CREATE DOMAIN muster.transfer_method AS text COLLATE muster.any_case;
    FOR op IN VALUES ('~~', 'like', '%s ~~* %s'), ('~~*', 'like', '%s ~~* %s'), ('!~~', 'not_like', '%s !~~* %s'), ('!~~*', 'not_like', '%s !~~* %s'),
                     ('~', 'match', '%s ~* %s'), ('~*', 'match', '%s ~* %s'), ('!~', 'not_match', '%s !~* %s'), ('!~*', 'not_match', '%s !~* %s'),
                     ('=', 'equal', 'lower(%s) = lower(%s)'), ('<>', 'not_equal', 'lower(%s) <> lower(%s)') LOOP
        CONTINUE WHEN op.column1 IN ('=', '<>') AND 'Post' = 'POST' COLLATE muster.any_case;
        -- An operator on a domain is chosen only if both types match exactly. A literal counts as the domain.
        -- There must be none for varchar: it would be the best match for comparing any two varchar values.
        FOREACH operand IN ARRAY ARRAY['muster.transfer_method', 'text'] LOOP
            EXECUTE format('CREATE OR REPLACE FUNCTION muster.method_%1$s(muster.transfer_method, %2$s) RETURNS boolean LANGUAGE sql IMMUTABLE PARALLEL SAFE AS %3$L;
                            GRANT EXECUTE ON FUNCTION muster.method_%1$s(muster.transfer_method, %2$s) TO PUBLIC',
                           op.column2, operand, 'SELECT ' || format(op.column3, '$1::text COLLATE "C"', '$2::text COLLATE "C"'));
            FOR home IN SELECT nspname FROM pg_namespace WHERE nspname IN ('muster', 'public') AND has_schema_privilege(oid, 'CREATE') LOOP
                EXECUTE format('CREATE OPERATOR %I.%s (LEFTARG = muster.transfer_method, RIGHTARG = %s, FUNCTION = muster.method_%s)',
                               home, op.column1, operand, op.column2);
            END LOOP;
        END LOOP;
    END LOOP;
END $$;

-- A column's type cannot be replaced, so an aft_log of an earlier revision is renamed.
DO $$ BEGIN
    IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('muster.aft_log') AND atttypid = 'muster.transfer_method'::regtype) THEN
        ALTER VIEW IF EXISTS muster.aft_log RENAME TO aft_log_replaced;
    END IF;
END $$;

-- A file has no recipient until a message links to it. Reports compare timestampvalue with whole seconds.
CREATE OR REPLACE VIEW muster.aft_log AS
SELECT number AS aft_index, CASE type WHEN 'upload' THEN from_jid ELSE to_jid END AS jid, files->'ids'->>0 AS filename,
       files->'transfer'->>'name' AS real_filename, CASE type WHEN 'upload' THEN 'Post' ELSE 'Get' END::muster.transfer_method AS method,
       (files->'transfer'->>'size')::bigint AS bytes_transferred, files->'transfer'->>'sha256' AS sha256,
       files->'transfer'->>'ip' AS ip_address, date_trunc('second', sent_at AT TIME ZONE 'UTC') AS timestampvalue, sent_at,
       coalesce(link.recipients[coalesce(array_position(link.recipients, recipient), 1)], '') AS to_jid,
       coalesce(link.chat_types[coalesce(array_position(link.recipients, recipient), 1)], '') AS chat_type,
       coalesce(substring(files->'transfer'->>'name' FROM '\.([^.]{1,10})$'), '') AS file_type,
       ''::text AS file_server, files->'ids'->>0 AS file_path, (files->'transfer'->>'size')::bigint AS file_size
  FROM muster.messages
  LEFT JOIN (
        SELECT id, array_agg(m.recipient ORDER BY m.sent_at, m.number) AS recipients,
               array_agg(CASE WHEN r.jid IS NOT NULL THEN 'persistent' WHEN m.room = m.recipient THEN 'groupchat' ELSE 'im' END ORDER BY m.sent_at, m.number) AS chat_types
          FROM muster.messages m LEFT JOIN muster.rooms r ON r.jid = m.recipient, jsonb_array_elements_text(m.files->'ids') id
         WHERE m.files IS NOT NULL AND m.type NOT IN ('upload', 'download', 'stopped-wall', 'stopped-policy')
         GROUP BY id) link ON link.id = files->'ids'->>0
 WHERE files IS NOT NULL AND type IN ('upload', 'download');

-- The readers of the replaced view keep their access, and it stays if views of their own depend on it.
DO $$ DECLARE replaced oid := to_regclass('muster.aft_log_replaced'); g record; BEGIN
    IF replaced IS NULL THEN
        RETURN;
    END IF;
    FOR g IN SELECT * FROM (SELECT '', relacl FROM pg_class WHERE oid = replaced
                            UNION ALL SELECT format('(%I)', attname), attacl FROM pg_attribute WHERE attrelid = replaced) o(scope, acl), aclexplode(acl)
              WHERE privilege_type = 'SELECT' LOOP
        EXECUTE format('GRANT SELECT %s ON muster.aft_log TO %s %s', g.scope, CASE g.grantee WHEN 0 THEN 'PUBLIC' ELSE g.grantee::regrole::text END,
                       CASE WHEN g.is_grantable THEN 'WITH GRANT OPTION' END);
    END LOOP;
    BEGIN
        DROP VIEW muster.aft_log_replaced;
    EXCEPTION WHEN dependent_objects_still_exist THEN
        EXECUTE format('ALTER VIEW muster.aft_log_replaced RENAME TO aft_log_previous%s', CASE WHEN to_regclass('muster.aft_log_previous') IS NOT NULL THEN '_' || replaced END);
    END;
END $$;
