-- Rows of a file as customers: found by their id if the file is an export, else by their email address; the others
-- are created. Arrays of equal length, in which null keeps the stored value: $1 line $2 id $3 version $4 name
-- $5 email $6 phone $7 address; $8 actor $9 request; $10 options and the result as in import_articles.sql.
WITH matched AS MATERIALIZED (
    SELECT r.line, r.id AS read_id, r.version AS read_version, normalize(r.name) AS name, r.email, r.phone,
           normalize(r.address) AS address, e.id AS by_email, coalesce(i.id, e.id) AS customer
    FROM unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::text[], $5::text[], $6::text[], $7::text[])
        AS r (line, id, version, name, email, phone, address)
    LEFT JOIN customers i ON i.id = r.id AND i.archived_at IS NULL
    LEFT JOIN customers e ON lower(e.email) = lower(r.email) AND e.archived_at IS NULL),
old AS MATERIALIZED (
    SELECT m.line AS read_line, c.* FROM matched m JOIN customers c ON c.id = m.customer
    WHERE c.archived_at IS NULL ORDER BY c.id FOR NO KEY UPDATE OF c),
merged AS (
    SELECT m.line, m.read_id, m.read_version, m.by_email, old.id, old.version,
           coalesce(m.name, old.name) AS name, coalesce(m.email, old.email) AS email,
           coalesce(m.phone, old.phone, '') AS phone, coalesce(m.address, old.address, '') AS address,
           old.name AS old_name, old.email AS old_email, old.phone AS old_phone, old.address AS old_address,
           to_jsonb(old) - 'read_line' AS before
    FROM matched m LEFT JOIN old ON old.read_line = m.line),
compared AS (
    SELECT m.*,
           id IS NOT NULL AND (name, email, phone, address) = (old_name, old_email, old_phone, old_address) AS same,
           least(first_value(line) OVER (PARTITION BY coalesce(id, -line) ORDER BY line),
                 first_value(line) OVER (PARTITION BY coalesce(lower(email), line::text) ORDER BY line)) AS first_line
    FROM merged m),
judged AS MATERIALIZED (
    SELECT c.*, read_id IS NOT NULL AND (id IS NULL OR (read_version < version AND NOT same)) AS older, CASE
        WHEN by_email <> id THEN 'email|belongs to another customer'
        WHEN line <> first_line THEN 'email|stands in line ' || first_line || ' already'
        WHEN id IS NULL AND read_id IS NOT NULL AND $10::text NOT LIKE '%o%'
            THEN 'version|the customer was deleted after this file was written'
        WHEN id IS NULL AND (name IS NULL OR email IS NULL) THEN '|a new customer needs a name and an email address'
        WHEN read_version < version AND NOT same AND $10::text NOT LIKE '%o%' THEN 'version|is ' || read_version
            || ', and the customer was changed since: it is version ' || version || ' now'
    END AS wrong
    FROM compared c),
go AS (
    SELECT $10::text NOT LIKE '%t%'
        AND ($10::text LIKE '%g%' OR NOT EXISTS (SELECT 1 FROM judged WHERE wrong IS NOT NULL)) AS ahead),
made AS (
    INSERT INTO customers (name, email, phone, address)
    SELECT name, email, phone, address FROM judged
    WHERE id IS NULL AND wrong IS NULL AND (SELECT ahead FROM go) ORDER BY line
    RETURNING *),
changed AS (
    UPDATE customers c
    SET name = j.name, email = j.email, phone = j.phone, address = j.address, version = c.version + 1,
        updated_at = now()
    FROM judged j WHERE c.id = j.id AND j.wrong IS NULL AND NOT j.same AND (SELECT ahead FROM go)
    RETURNING c.*, j.before),
logged AS (
    INSERT INTO audit (actor, request_id, action, entity, entity_id, before, after)
    SELECT $8::text, $9::text, 'import', 'customer', id, NULL, to_jsonb(made) FROM made
    UNION ALL
    SELECT $8::text, $9::text, 'import', 'customer', id, before, to_jsonb(changed) - 'before' FROM changed)
SELECT line, CASE WHEN wrong IS NOT NULL THEN 'error' WHEN id IS NULL THEN 'create' WHEN same THEN 'unchanged'
                  ELSE 'update' END,
       split_part(wrong, '|', 1), substr(wrong, strpos(wrong, '|') + 1), NULL::bigint, older,
       name, email, phone, address
FROM judged ORDER BY line
