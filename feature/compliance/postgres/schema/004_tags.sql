-- The occupant ID (XEP-0421) that MAM adds to a stanza without one, after its sender was renamed to a reused JID.
ALTER TABLE muster.messages ADD COLUMN IF NOT EXISTS archive_tag text;
