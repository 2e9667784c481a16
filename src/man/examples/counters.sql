-- Counts the orders of each shop, and adds up what they cost.
--
-- sum() counts a string that isn't a number as 0. Debezium encodes decimals as strings, so take
-- decimals from typed_value in batch_changes.
CREATE TABLE IF NOT EXISTS revenue (
    shop TEXT PRIMARY KEY, orders INTEGER NOT NULL, cents INTEGER NOT NULL) STRICT;

INSERT INTO revenue
SELECT value ->> 'shop', count(*), sum(value ->> 'cents') FROM batch GROUP BY 1
ON CONFLICT DO UPDATE SET orders = orders + excluded.orders, cents = cents + excluded.cents;
