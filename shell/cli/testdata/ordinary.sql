-- The database of TestOptions. Its names and values are those of real applications, and some names resemble each other.
CREATE TABLE Customers(id INTEGER PRIMARY KEY AUTOINCREMENT, "Full Name" TEXT NOT NULL, zip TEXT, photo BLOB);
CREATE TABLE "order"(id INTEGER PRIMARY KEY, customer INTEGER REFERENCES Customers ON DELETE CASCADE,
	placed_at DATETIME, paid BOOLEAN, "group" TEXT);
CREATE TABLE order_items(order_id INTEGER REFERENCES "order" ON DELETE CASCADE, total REAL AS (price * count) STORED,
	sku TEXT, label TEXT AS (upper(sku)), price REAL, count INTEGER, PRIMARY KEY(sku, order_id)) WITHOUT ROWID;
CREATE TABLE "order items"(note TEXT);
CREATE TABLE "Café Menü"("Größe" TEXT COLLATE NOCASE UNIQUE, "Preis €" REAL) STRICT;
CREATE INDEX by_customer ON "ORDER"(customer) WHERE paid;
CREATE INDEX by_price ON order_items(price DESC, lower(sku));
CREATE INDEX by_note ON "order items"(note);
CREATE VIEW "Open Orders" AS SELECT id, "group" FROM "order" WHERE NOT paid -- for the dashboard
;
CREATE VIRTUAL TABLE help_pages USING fts5(title, body);
CREATE VIRTUAL TABLE name_search USING fts5("Full Name", content=Customers, content_rowid=id);
CREATE TRIGGER index_name AFTER INSERT ON customers BEGIN
	INSERT INTO name_search(rowid, "Full Name") VALUES(new.id, new."Full Name");
END;
CREATE TRIGGER pay INSTEAD OF DELETE ON "Open Orders" BEGIN UPDATE "order" SET paid = 1 WHERE id = old.id; END;

INSERT INTO Customers VALUES(1, 'Zoë O''Neil', '08001', x'00ff'), (2, 'Nan', NULL, NULL),
	(3, 'Lee, "Al"' || char(10) || '<李> | =1', '', x'');
INSERT INTO "order" VALUES(1, 1, '2024-02-29 12:00:00', 1, 'web'), (9007199254740993, 2, 1709208000, 0, NULL);
INSERT INTO order_items VALUES(1, 'tea', 0.1, 3), (1, 'cup', 12, 1), (9007199254740993, 'tea', -2.5e-7, 2);
INSERT INTO "order items" VALUES('gone'), (NULL), (''), ('old; -- kept');
DELETE FROM "order items" WHERE note = 'gone';
INSERT INTO "Café Menü" VALUES('groß', 4.5), ('klein', 3);
INSERT INTO help_pages(rowid, title, body) VALUES(7, 'Returns', 'Send the crème back');

-- The writer of the test adds a row to both tables in each transaction.
CREATE TABLE busy_debits(amount);
CREATE TABLE busy_credits(amount);
