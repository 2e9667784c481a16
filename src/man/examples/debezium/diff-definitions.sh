#!/bin/sh
# sh diff-definitions.sh SOURCE COPY
#
# Compares the definitions of two databases, without owners and grants. The copy lacks the lines
# that begin with '-'. Leaves source.schema and copy.schema in the current folder. SOURCE and COPY
# are addresses of PostgreSQL. See oncesink-debezium(7), Cut-over.

source=${1:?the address of the source}
copy=${2:?the address of the copy}

dump() {
    pg_dump --schema-only --no-owner --no-privileges --no-publications \
        --exclude-table='*.oncesink_*' --file="$2" "$1" && sed -Ei '/^(--|\\|$)/d' "$2"
}
dump "$source" source.schema &&
dump "$copy" copy.schema && diff -u source.schema copy.schema
