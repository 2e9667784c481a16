-- Sends the change events of each source table to a topic of its own. Tombstones name no table,
-- and are dropped. The key loses the field that ByLogicalTableRouter has added at its end.
--
-- This recipe is for events in JSON. Set output.create.topics = true. A second job fills the
-- tables, with these settings:
-- input.topics = ^split\..*
-- output.table = {table}
INSERT INTO output (topic, key, value, headers, timestamp)
SELECT 'split.' || ifnull(source ->> 'schema', source ->> 'db') || '.' || (source ->> 'table'),
       iif(key ->> '$.payload.__dbz__physicalTableIdentifier' IS NULL,
           json_remove(key, '$.__dbz__physicalTableIdentifier'),
           json_remove(key, '$.payload.__dbz__physicalTableIdentifier', '$.schema.fields[#-1]')),
       value, headers, timestamp
FROM (SELECT *, ifnull(value -> '$.payload.source', value -> 'source') AS source FROM batch)
WHERE value IS NOT NULL;
