CREATE TABLE orders (order_id text PRIMARY KEY, cents integer NOT NULL);
