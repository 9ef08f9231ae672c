CREATE TABLE prices (item text PRIMARY KEY, cents bigint NOT NULL);
CREATE TABLE shipments (order_id text PRIMARY KEY, customer text NOT NULL, item text NOT NULL);
INSERT INTO prices VALUES ('lamp', 2500), ('desk', 19900);
