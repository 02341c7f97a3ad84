-- The tables, indexes and triggers of format 2, as release d6c8758a creates them. They never change: later formats are upgraded from them.

CREATE TABLE lock (
    id INTEGER NOT NULL,
    who TEXT NOT NULL,
    host TEXT NOT NULL,
    pid INTEGER NOT NULL,
    since TEXT NOT NULL,
    doing TEXT NOT NULL,
    PRIMARY KEY (id),
    CONSTRAINT one_row CHECK (id = 1)
)
 STRICT;

CREATE TABLE meta (
    name TEXT NOT NULL,
    value TEXT NOT NULL,
    PRIMARY KEY (name)
)
 STRICT;

CREATE TABLE pins (
    role TEXT NOT NULL,
    uid TEXT NOT NULL,
    ca_sha256 TEXT NOT NULL,
    at TEXT NOT NULL,
    who TEXT NOT NULL,
    context TEXT NOT NULL,
    server TEXT NOT NULL,
    version TEXT NOT NULL,
    verified INTEGER NOT NULL,
    PRIMARY KEY (role)
)
 STRICT;

CREATE TABLE subjects (
    kind TEXT NOT NULL,
    name TEXT NOT NULL,
    state TEXT NOT NULL,
    version INTEGER NOT NULL,
    method TEXT NOT NULL,
    phase TEXT NOT NULL,
    position INTEGER NOT NULL,
    since TEXT,
    gate TEXT NOT NULL,
    soak_until TEXT,
    outage REAL NOT NULL,
    serves TEXT NOT NULL,
    PRIMARY KEY (kind, name)
)
 STRICT;

CREATE TABLE transitions (
    id INTEGER NOT NULL,
    subject TEXT NOT NULL,
    leaves TEXT NOT NULL,
    reaches TEXT NOT NULL,
    direction TEXT NOT NULL,
    method TEXT NOT NULL,
    "key" TEXT NOT NULL,
    plan_hash TEXT NOT NULL,
    tool_version TEXT NOT NULL,
    found TEXT NOT NULL,
    begun TEXT NOT NULL,
    "of" INTEGER,
    by_itself INTEGER NOT NULL,
    why TEXT NOT NULL,
    ended TEXT,
    down_from TEXT,
    down_to TEXT,
    outcome TEXT,
    error TEXT NOT NULL,
    who TEXT NOT NULL,
    guarantee TEXT NOT NULL,
    version INTEGER NOT NULL,
    PRIMARY KEY (id),
    CONSTRAINT direction_is_known CHECK (direction IN ('forward', 'back')),
    CONSTRAINT outcome_is_known CHECK (outcome IN ('done', 'rolled-back', 'blocked', 'parked')),
    CONSTRAINT ended_needs_an_outcome CHECK (ended IS NULL OR outcome IN ('done', 'rolled-back', 'blocked')),
    CONSTRAINT found_is_json CHECK (found IS NULL OR json_valid(found)),
    CONSTRAINT guarantee_is_json CHECK (guarantee IS NULL OR json_valid(guarantee)),
    UNIQUE ("key"),
    FOREIGN KEY("of") REFERENCES transitions (id)
)
 STRICT;

CREATE TABLE check_results (
    id INTEGER NOT NULL,
    transition INTEGER,
    subject TEXT NOT NULL,
    "check" TEXT NOT NULL,
    verdict TEXT NOT NULL,
    result TEXT NOT NULL,
    cluster_uid TEXT NOT NULL,
    at TEXT NOT NULL,
    data TEXT NOT NULL,
    PRIMARY KEY (id),
    CONSTRAINT result_is_json CHECK (result IS NULL OR json_valid(result)),
    CONSTRAINT data_is_json CHECK (data IS NULL OR json_valid(data)),
    FOREIGN KEY(transition) REFERENCES transitions (id)
)
 STRICT;

CREATE TABLE rows (
    transition INTEGER NOT NULL,
    n INTEGER NOT NULL,
    name TEXT NOT NULL,
    item TEXT NOT NULL,
    change TEXT,
    undo TEXT,
    undoes_transition INTEGER,
    undoes_n INTEGER,
    attempt INTEGER NOT NULL,
    sent_at TEXT,
    sent_under TEXT NOT NULL,
    reply TEXT NOT NULL,
    doubt_until TEXT,
    result TEXT,
    done_at TEXT,
    PRIMARY KEY (transition, n),
    FOREIGN KEY(undoes_transition, undoes_n) REFERENCES rows (transition, n),
    CONSTRAINT attempts_are_counted CHECK (attempt >= 0),
    CONSTRAINT attempt_needs_an_undo CHECK (attempt = 0 OR (change IS NOT NULL AND undo IS NOT NULL AND sent_at IS NOT NULL)),
    CONSTRAINT item_is_json CHECK (item IS NULL OR json_valid(item)),
    CONSTRAINT change_is_json CHECK (change IS NULL OR json_valid(change)),
    CONSTRAINT undo_is_json CHECK (undo IS NULL OR json_valid(undo)),
    CONSTRAINT result_is_json CHECK (result IS NULL OR json_valid(result)),
    FOREIGN KEY(transition) REFERENCES transitions (id)
)
 STRICT;

CREATE TABLE made (
    transition INTEGER NOT NULL,
    n INTEGER NOT NULL,
    ref TEXT NOT NULL,
    uid TEXT NOT NULL,
    PRIMARY KEY (transition, n, ref, uid),
    FOREIGN KEY(transition, n) REFERENCES rows (transition, n),
    CONSTRAINT ref_is_json CHECK (ref IS NULL OR json_valid(ref))
)
 STRICT;

CREATE INDEX subjects_by_state ON subjects (kind, state, serves);

CREATE INDEX subjects_in_order ON subjects (position);

CREATE INDEX transitions_of_subject ON transitions (subject, id);

CREATE UNIQUE INDEX transitions_open ON transitions (subject) WHERE ended IS NULL;

CREATE INDEX check_results_of_subject ON check_results (subject, id);

CREATE INDEX check_results_of_transition ON check_results (transition);

CREATE TRIGGER meta_stay BEFORE DELETE ON meta
BEGIN SELECT RAISE(ABORT, 'rows of meta cannot be deleted'); END;

CREATE TRIGGER subjects_stay BEFORE DELETE ON subjects
BEGIN SELECT RAISE(ABORT, 'rows of subjects cannot be deleted'); END;

CREATE TRIGGER transitions_stay BEFORE DELETE ON transitions
BEGIN SELECT RAISE(ABORT, 'rows of transitions cannot be deleted'); END;

CREATE TRIGGER rows_stay BEFORE DELETE ON rows
BEGIN SELECT RAISE(ABORT, 'rows of rows cannot be deleted'); END;

CREATE TRIGGER made_stay BEFORE DELETE ON made
BEGIN SELECT RAISE(ABORT, 'rows of made cannot be deleted'); END;

CREATE TRIGGER check_results_stay BEFORE DELETE ON check_results
BEGIN SELECT RAISE(ABORT, 'rows of check_results cannot be deleted'); END;

CREATE TRIGGER pins_stay BEFORE DELETE ON pins WHEN OLD.role <> 'target' OR EXISTS (SELECT 1 FROM subjects WHERE serves = 'target')
BEGIN SELECT RAISE(ABORT, 'rows of pins cannot be deleted'); END;

CREATE TRIGGER meta_identity BEFORE UPDATE ON meta WHEN OLD.name IN ('lineage', 'world', 'made', 'key')
BEGIN SELECT RAISE(ABORT, 'the identity of a journal cannot be changed'); END;

CREATE TRIGGER pins_once BEFORE UPDATE ON pins WHEN NEW.uid IS NOT OLD.uid AND EXISTS (SELECT subject FROM transitions t WHERE outcome IS
    NOT 'blocked' AND (found <> '{}' OR EXISTS (SELECT 1 FROM rows r WHERE r."transition" = t.id AND r.attempt > 0 AND
    json_extract(r.change, '$.ref[0]') IN ('source', 'target'))) ORDER BY id LIMIT 1)
BEGIN SELECT RAISE(ABORT, 'a pin cannot be changed after a transition has used it'); END;

CREATE TRIGGER check_results_once BEFORE UPDATE ON check_results
BEGIN SELECT RAISE(ABORT, 'the result of a check cannot be changed'); END;

CREATE TRIGGER made_once BEFORE UPDATE ON made
BEGIN SELECT RAISE(ABORT, 'the uid of a created object cannot be changed'); END;

CREATE TRIGGER subjects_guarded BEFORE UPDATE ON subjects WHEN NEW.state IS NOT OLD.state AND NEW.version <> OLD.version + 1
BEGIN SELECT RAISE(ABORT, 'a new state needs the next version'); END;

CREATE TRIGGER transitions_once BEFORE UPDATE ON transitions WHEN NEW."id" IS NOT OLD."id" OR NEW."subject" IS NOT OLD."subject" OR
    NEW."leaves" IS NOT OLD."leaves" OR NEW."reaches" IS NOT OLD."reaches" OR NEW."direction" IS NOT OLD."direction" OR NEW."method" IS NOT
    OLD."method" OR NEW."key" IS NOT OLD."key" OR NEW."plan_hash" IS NOT OLD."plan_hash" OR NEW."found" IS NOT OLD."found" OR NEW."begun" IS
    NOT OLD."begun" OR NEW."of" IS NOT OLD."of" OR NEW."by_itself" IS NOT OLD."by_itself" OR NEW."who" IS NOT OLD."who" OR NEW."guarantee"
    IS NOT OLD."guarantee" OR NEW."version" IS NOT OLD."version" OR (OLD."ended" IS NOT NULL AND NEW."ended" IS NOT OLD."ended")
BEGIN SELECT RAISE(ABORT, 'the start and the end of a transition cannot be changed'); END;

CREATE TRIGGER rows_once BEFORE UPDATE ON rows WHEN NEW."transition" IS NOT OLD."transition" OR NEW."n" IS NOT OLD."n" OR NEW."name" IS NOT
    OLD."name" OR NEW."item" IS NOT OLD."item" OR NEW."undoes_transition" IS NOT OLD."undoes_transition" OR NEW."undoes_n" IS NOT
    OLD."undoes_n" OR (OLD."change" IS NOT NULL AND NEW."change" IS NOT OLD."change") OR (OLD."undo" IS NOT NULL AND NEW."undo" IS NOT
    OLD."undo")
BEGIN SELECT RAISE(ABORT, 'change and undo cannot be changed'); END;

CREATE TRIGGER rows_attempts BEFORE UPDATE ON rows WHEN NEW.attempt NOT IN (OLD.attempt, OLD.attempt + 1)
BEGIN SELECT RAISE(ABORT, 'the number of attempts can only increase by 1'); END;
