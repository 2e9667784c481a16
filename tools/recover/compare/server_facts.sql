-- What compare and repair ask a server about itself: a struct server_facts (relation.h).
--
--     psql -f server_facts.sql
SELECT current_database() AS database,
       concat(extract(epoch FROM pg_postmaster_start_time())::numeric(20, 3),
              current_database()) AS identity,
       -- hashtextextended depends on byte order and encoding, and no version promises its result.
       concat(current_setting('server_encoding'),
              hashtextextended('a text that is longer than two words' COLLATE "C",
                               -1234567890123)) AS probe,
       pg_is_in_recovery() AS is_standby,
       EXISTS (SELECT FROM pg_replication_slots
               WHERE active AND slot_type = 'logical' AND database = current_database()
       ) AS has_active_slot,
       (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS now_ms,
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
            ELSE pg_current_wal_insert_lsn() END - '0/0' AS lsn,
       ceil(extract(epoch FROM pg_last_xact_replay_timestamp()) * 1000)::bigint AS replay_ms,
       txid_snapshot_xmax(txid_current_snapshot()) AS next_xid,
       (SELECT current_database() || string_agg((oid, xmin)::text, '' ORDER BY oid)
        FROM pg_type WHERE typname = 'oncesink_job'
       ) AS job_tables
