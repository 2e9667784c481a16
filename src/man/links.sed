# man shows only a link's text. So the link's page follows it, unless the text names that page.

s/\[([^][]*(oncesink[a-z.-]*)\(([1-9])\)[^][]*)\]\(\2\.\3\.md[^)]*\)/[\1](#)/g
s/\]\((oncesink[a-z.-]*)\.([1-9])\.md[^)]*\)/& (\1(\2))/g

# Other pages: those that are installed, and those that are only in the source.
s,\]\(\.\./\.\./(CHANGELOG\.md|schema/README\.md)[^)]*\),](#) (`share/doc/oncesink/\1`),g
s,\]\(\.\./\.\./([^)#]+)[^)]*\),& (`\1` in the source),g
s,\]\(\.\./([^.)#][^)#]*)[^)]*\),& (`src/\1` in the source),g
