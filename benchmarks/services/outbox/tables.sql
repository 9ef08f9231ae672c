CREATE TABLE orders (order_id text PRIMARY KEY, customer text NOT NULL);
CREATE TABLE outbox (position bigserial PRIMARY KEY, key text NOT NULL, value text NOT NULL);
