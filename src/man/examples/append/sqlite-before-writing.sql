-- Begin each session that writes to a running job's SQLite file with these lines. The first line
-- waits for the job's write lock. The second avoids a defect of SQLite that can lose a commit.
-- With ledger.topic, write on the machine of the working process.
PRAGMA busy_timeout = 60000;
PRAGMA wal_autocheckpoint = 0;
