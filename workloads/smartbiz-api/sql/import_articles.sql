-- Rows of a file as articles: found by their sku, else by their id, else by a sku that has lost its
-- leading zeros in a spreadsheet, else, in a list without numbers, by their name; what is not found is made. Arrays of equal length, null keeps or takes
-- the default: $1 line $2 id $3 version $4 sku $5 name $6 description $7 price $8 currency $9 stock
-- $10 min_stock; $11 actor $12 request; $13 what is wanted, letters of: t only try, g take the good rows without
-- the bad ones, s set the stock of articles that there are, o take rows that are older than their article.
-- One row for each row of the file, in its order: line; create, update, unchanged, or error with field and
-- detail; the stock that the file has and the article keeps; whether the row is older; the article as it is stored
-- then. Columns of rows with an error are as the file has them.
WITH rows AS (
    -- A Macintosh writes ä as two characters.
    SELECT line, id, version, normalize(sku) AS sku, normalize(name) AS name, normalize(description) AS description,
           price_cents, currency, stock, min_stock
    FROM unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::text[], $5::text[], $6::text[],
                $7::bigint[], $8::text[], $9::bigint[], $10::bigint[])
        AS r (line, id, version, sku, name, description, price_cents, currency, stock, min_stock)),
found AS MATERIALIZED (
    SELECT r.*, s.id AS by_sku, i.id AS by_id, i.sku AS sku_of_id, z.ids AS by_digits,
           w.ids AS by_name, r.version IS NOT NULL OR r.name IS NULL OR lower(i.name) = lower(r.name) AS id_counts
    FROM rows r
    LEFT JOIN articles s ON s.sku = r.sku AND s.archived_at IS NULL
    LEFT JOIN articles i ON i.id = r.id AND i.archived_at IS NULL
    LEFT JOIN (
        SELECT ltrim(sku, '0') AS digits, array_agg(id ORDER BY id) AS ids FROM articles
        WHERE archived_at IS NULL AND sku ~ '^[0-9]+$' GROUP BY 1
    ) z ON z.digits = ltrim(r.sku, '0') AND r.sku ~ '^[0-9]+$'
    LEFT JOIN (
        SELECT lower(name) AS name, array_agg(id ORDER BY id) AS ids FROM articles
        WHERE archived_at IS NULL AND EXISTS (SELECT FROM rows WHERE sku IS NULL) GROUP BY 1
    ) w ON w.name = lower(r.name) AND r.sku IS NULL),
matched AS (
    SELECT f.*, CASE
        WHEN by_sku IS NOT NULL THEN by_sku
        WHEN by_id = ANY (by_digits) THEN by_id
        WHEN cardinality(by_digits) = 1 THEN by_digits[1]
        WHEN by_id IS NOT NULL AND id_counts THEN by_id
        WHEN by_id IS NULL AND cardinality(by_name) = 1 THEN by_name[1]
    END AS article
    FROM found f),
old AS MATERIALIZED (
    SELECT m.line AS read_line, a.* FROM matched m JOIN articles a ON a.id = m.article
    WHERE a.archived_at IS NULL ORDER BY a.id FOR NO KEY UPDATE OF a),
merged AS (
    SELECT m.line, m.article, m.version AS read_version, m.stock AS read_stock, m.id AS read_id,
           m.by_id, m.by_digits, m.by_name, m.sku_of_id, old.id, old.version, old.stock AS old_stock,
           CASE WHEN m.sku IS NULL OR m.article = ANY (m.by_digits) THEN old.sku ELSE m.sku END AS sku,
           coalesce(m.name, old.name) AS name,
           coalesce(m.description, old.description, '') AS description,
           coalesce(m.price_cents, old.price_cents) AS price_cents,
           coalesce(m.currency, old.currency, 'EUR') AS currency,
           CASE WHEN old.id IS NULL OR $13::text LIKE '%s%' THEN coalesce(m.stock, old.stock, 0)
                ELSE old.stock END AS stock,
           coalesce(m.min_stock, old.min_stock, 0) AS min_stock,
           to_jsonb(old) - 'read_line' AS before, old.sku AS old_sku, old.name AS old_name, old.description AS old_description,
           old.price_cents AS old_price, old.currency AS old_currency, old.min_stock AS old_min
    FROM matched m LEFT JOIN old ON old.read_line = m.line),
compared AS (
    SELECT m.*,
           id IS NOT NULL AND (sku, name, description, price_cents, currency, stock, min_stock)
               IS NOT DISTINCT FROM (old_sku, old_name, old_description, old_price, old_currency, old_stock,
                                     old_min) AS same,
           first_value(line) OVER (PARTITION BY coalesce(id::text, 'new ' || coalesce(sku, lower(name))) ORDER BY line) AS first_line,
           first_value(line) OVER (PARTITION BY coalesce(sku, 'line ' || line) ORDER BY line) AS first_sku
    FROM merged m),
judged AS MATERIALIZED (
    SELECT c.*, id IS NOT NULL AND read_version < version AND NOT same AS older, CASE
        WHEN id IS NULL AND sku IS NULL AND name IS NULL THEN 'id|belongs to no article'
        WHEN id IS NULL AND by_id IS NULL AND cardinality(by_name) > 1 THEN 'name|belongs to several articles'
        WHEN line <> least(first_line, first_sku) THEN 'sku|stands in line ' || least(first_line, first_sku)
            || ' already'
        WHEN id IS NULL AND cardinality(by_digits) > 1 THEN 'sku|belongs to several articles but for '
            || 'leading zeros'
        WHEN id IS NULL AND by_id IS NOT NULL THEN 'id|belongs to the article ' || sku_of_id
            || ', which has another name and number: delete the id to make a new one'
        WHEN id IS NULL AND read_version IS NOT NULL AND read_id IS NOT NULL AND $13::text NOT LIKE '%o%'
            THEN 'version|the article was deleted after this file was written'
        WHEN id IS NULL AND (name IS NULL OR price_cents IS NULL) THEN '|a new article needs a name and a price'
        WHEN read_version < version AND NOT same AND $13::text NOT LIKE '%o%' THEN 'version|is ' || read_version
            || ', and the article was changed since: it is version ' || version || ' now'
    END AS wrong
    FROM compared c),
go AS (
    SELECT $13::text NOT LIKE '%t%'
        AND ($13::text LIKE '%g%' OR NOT EXISTS (SELECT 1 FROM judged WHERE wrong IS NOT NULL)) AS ahead),
made AS (
    INSERT INTO articles (id, sku, name, description, price_cents, currency, stock, min_stock)
    SELECT new_id, coalesce(sku, 'A-' || new_id), name, description, price_cents, currency, stock, min_stock
    FROM (SELECT j.*, nextval('articles_id_seq') AS new_id FROM judged j
          WHERE id IS NULL AND wrong IS NULL AND (SELECT ahead FROM go) ORDER BY line) n
    RETURNING *),
changed AS (
    UPDATE articles a
    SET sku = j.sku, name = j.name, description = j.description, price_cents = j.price_cents,
        currency = j.currency, stock = j.stock, min_stock = j.min_stock,
        version = a.version + 1, updated_at = now()
    FROM judged j WHERE a.id = j.id AND j.wrong IS NULL AND NOT j.same AND (SELECT ahead FROM go)
    RETURNING a.*, j.old_stock, j.before),
moved AS (
    INSERT INTO stock_movements (article_id, change, balance, reason, actor)
    SELECT id, stock, stock, 'import', $11::text FROM made WHERE stock > 0
    UNION ALL
    SELECT id, stock - old_stock, stock, 'import', $11::text FROM changed WHERE stock <> old_stock),
logged AS (
    INSERT INTO audit (actor, request_id, action, entity, entity_id, before, after)
    SELECT $11::text, $12::text, 'import', 'article', made.id, NULL, to_jsonb(made) FROM made
    UNION ALL
    SELECT $11::text, $12::text, 'import', 'article', c.id, before, to_jsonb(c) - 'old_stock' - 'before'
    FROM changed c)
SELECT line, CASE WHEN wrong IS NOT NULL THEN 'error' WHEN id IS NULL THEN 'create' WHEN same THEN 'unchanged'
                  ELSE 'update' END,
       split_part(wrong, '|', 1), substr(wrong, strpos(wrong, '|') + 1),
       CASE WHEN id IS NOT NULL AND read_stock <> stock THEN read_stock END, older,
       coalesce(sku, ''), name, price_cents, currency, stock, min_stock
FROM judged ORDER BY line
