-- No statement here reads or rewrites a message, so the time does not depend on the size of the archive.

ALTER TABLE muster.messages
    ADD COLUMN sender_owner    bytea, -- ID of the account or room that MAM names on this side; NULL: see muster.owners
    ADD COLUMN recipient_owner bytea,
    ADD COLUMN sender_tick     bigint, -- with sender, identifies the account in a compliance record
    ADD COLUMN recipient_tick  bigint;

-- The JID under which MAM has each owner's rows. During a rename an owner has two.
CREATE TABLE muster.owners (
    id       bytea NOT NULL,
    jid      text COLLATE "C" NOT NULL,
    since    timestamptz NOT NULL, -- the JID's rows without an ID are this owner's from then on
    ended_at timestamptz,          -- when the archive was purged or withheld
    moves_to text COLLATE "C",     -- set until a recovery has refiled or withheld the rows
    PRIMARY KEY (id, jid)
);
CREATE INDEX ON muster.owners (jid);
CREATE INDEX ON muster.owners (ended_at) WHERE ended_at IS NOT NULL;
CREATE INDEX ON muster.owners (id) WHERE moves_to IS NOT NULL;

-- The deletions that a restore of the cluster can undo.
CREATE TABLE muster.deletions (
    sent_at timestamptz NOT NULL,
    number  bigint NOT NULL,
    at      timestamptz NOT NULL,
    serial  bigint GENERATED ALWAYS AS IDENTITY,
    part    text NOT NULL, -- 'sender' or 'recipient': from that archive; 'record': from the compliance record
    owner   bytea,         -- of the archive
    PRIMARY KEY (sent_at, number, part)
);
CREATE INDEX ON muster.deletions (at, serial);
CREATE INDEX ON muster.deletions (owner, at) WHERE owner IS NOT NULL;

-- One row: for how long they stay. A shorter restore window replaces the period only after it has passed once more.
CREATE TABLE muster.restore_window (
    only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    seconds  bigint NOT NULL,
    until    timestamptz NOT NULL
);

-- Rows to which only muster.deletions refers. No view or search reads this table.
CREATE TABLE muster.deleted_messages (LIKE muster.messages, PRIMARY KEY (sent_at, number));

-- The records that expired on each day (UTC), for the gaps of a restored cluster.
CREATE TABLE muster.expiries (
    day     date PRIMARY KEY,
    at      timestamptz NOT NULL, -- of the latest deletion
    removed timestamptz,          -- of the latest deletion that can no longer be undone
    newest  timestamptz NOT NULL, -- sent_at
    lowest  bigint NOT NULL       -- number
);

-- The progress after a restore or rollback of the cluster. The row exists once muster.owners is filled.
CREATE TABLE muster.recovery (
    only_row     boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    stage        integer NOT NULL DEFAULT 0,
    since        timestamptz NOT NULL DEFAULT 'epoch', -- deletions from then on are undone
    after_at     timestamptz NOT NULL DEFAULT 'epoch', -- with after_serial: the last of them that was examined
    after_serial bigint NOT NULL DEFAULT 0,
    diverged     bigint NOT NULL DEFAULT 0, -- the cluster may lack the rows from this number on
    next_number  bigint NOT NULL DEFAULT 0, -- the nodes' messages from here to end_number are to be exported again
    end_number   bigint NOT NULL DEFAULT 0
);
