#!/bin/sh
# sh set-sequences.sh SOURCE COPY
#
# Sets each sequence of the copy to the source's value, and fails if the copy lacks a sequence.
# Leaves sequences.sql in the current folder. SOURCE and COPY are addresses of PostgreSQL. See
# oncesink-debezium(7), Cut-over.

source=${1:?the address of the source}
copy=${2:?the address of the copy}

psql -XAt -v ON_ERROR_STOP=1 -o sequences.sql "$source" <<'END' &&
SELECT format($$SELECT format('SELECT setval(%%L, %%s, %%L);', %L, last_value, is_called) FROM %1$s$$,
              format('%I.%I', schemaname, sequencename)) FROM pg_sequences \gexec
END
psql -v ON_ERROR_STOP=1 -f sequences.sql "$copy"
