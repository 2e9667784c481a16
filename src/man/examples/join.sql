-- Adds the customer's name to each order. The names come from a topic of their own.
-- Load them before a backlog of orders: oncesinkd --until-end -X input.topics=customers JOB.conf
--
-- Set input.topics = orders, customers. An order doesn't wait for an unknown customer: the name is
-- then null. The job reads two backlogs side by side, not by time. So run the command above before
-- the first start, and after a long stop.
CREATE TABLE IF NOT EXISTS customer (id TEXT PRIMARY KEY, name TEXT) STRICT;

INSERT INTO customer SELECT key, value ->> 'name' FROM batch WHERE topic = 'customers'
ON CONFLICT DO UPDATE SET name = excluded.name;

INSERT INTO output (key, value, headers, timestamp)
SELECT o.key, json_set(o.value, '$.name', c.name), o.headers, o.timestamp
FROM batch o LEFT JOIN customer c ON c.id = o.value ->> 'customer'
WHERE o.topic = 'orders';
