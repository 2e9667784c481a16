# In man, a table of messages becomes a list: each message on a line of its own, and the rest of its
# row indented below. A narrow column would break the messages, and a search wouldn't find them.

!/^\|/ { columns = 0 }

/^\| message \|/ {
    columns = cells_of($0, heading)
    next
}

!columns { print; next }

/^\|[-|]+$/ { next }

{
    cells_of($0, cell)
    gsub(/`, `/, "`  \n`", cell[1])
    printf "%s\n\n> %s", cell[1], cell[columns]
    for (i = 2; i < columns; i++) {
        printf " (%s: %s)", heading[i], cell[i]
    }
    printf "\n\n"
}

function cells_of(row, cells) {
    sub(/^\| /, "", row)
    sub(/ \|$/, "", row)
    return split(row, cells, / \| /)
}
