# A manual has a title, a line with its name and purpose, and ordinary headings. man wants the
# section NAME in place of the first two, a heading above all text, and its sections in capitals.

NR == 1 { print "# NAME"; next }

NR == 3 {
    sub(/\([1-9]\): /, " - ")
    sub(/\.$/, "")
}

NR == 5 && !/^#/ { print "# DESCRIPTION\n" }

/^```/ { in_code = !in_code }

NR > 3 && !in_code && sub(/^##/, "#") && /^# / { $0 = toupper($0) }

{ print }
