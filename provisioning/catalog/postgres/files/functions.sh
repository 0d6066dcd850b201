#!/bin/sh
# Prints temporary SQL functions for load.sh and db.sh. They read the statements of a dump as data.
cat <<'SQL'
-- Splits what pg_restore has written, which must have no function bodies. The name old_role becomes new_role
-- where it stands for a role in a privilege.
CREATE FUNCTION pg_temp.statements(script text, old_role text = '', new_role text = '') RETURNS SETOF text
LANGUAGE plpgsql AS $body$
DECLARE
    token text;
    statement text := '';
BEGIN
    FOR token IN SELECT (regexp_matches(script, $$--[^\n]*|\\[^\n]*|(?:'[^']*')+|(?:"[^"]*")+|\w+|.$$, 'g'))[1] LOOP
        IF token = ';' THEN
            RETURN NEXT btrim(statement, E' \n');
            statement := '';
        ELSIF token = quote_ident(old_role) AND statement ~ ' (TO|FROM|ROLE) $' THEN
            statement := statement || quote_ident(new_role);
        ELSIF token !~ '^(--|\\)' THEN
            statement := statement || token;
        END IF;
    END LOOP;
END $body$;

-- For what holds no data, and may name a role, a setting or an object that this server lacks.
CREATE FUNCTION pg_temp.attempt(statement text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE statement;
EXCEPTION WHEN syntax_error_or_access_rule_violation OR invalid_parameter_value OR invalid_schema_name THEN
    RAISE WARNING 'left out, because %: %', SQLERRM, statement;
END $$;

-- Whether an app could have made this setting itself. A name with a dot belongs to the app or to an extension.
CREATE FUNCTION pg_temp.is_apps_setting(wanted text) RETURNS boolean LANGUAGE sql AS $$
    SELECT coalesce((SELECT context = 'user' FROM pg_settings WHERE lower(name) = lower(wanted)),
                    wanted ~ '[.]' AND wanted !~* '^covey[.]')
$$;

-- The options of the dump's CREATE DATABASE that choose its encoding and its locale.
CREATE FUNCTION pg_temp.locale_options(script text) RETURNS text LANGUAGE sql AS $body$
    SELECT coalesce(string_agg(option[1], ''), '') FROM pg_temp.statements(script) AS statement,
        regexp_matches(statement, $$ (?:ENCODING|LC_\w+|\w*LOCALE\w*|ICU_RULES) = (?:\w+|(?:'[^']*')+)$$, 'g') AS option
    WHERE statement ~ '^CREATE DATABASE '
$body$;

-- Gives the database target the dump's ALTER DATABASE SET and ALTER ROLE IN DATABASE SET. A setting that needs a
-- superuser is taken only if one has made it for the app's present database.
CREATE FUNCTION pg_temp.import_settings(script text, old_role text, app text, target text) RETURNS void
LANGUAGE plpgsql AS $body$
DECLARE
    name_pattern CONSTANT text := $$(?:\w+|(?:"[^"]*")+)$$;
    pattern CONSTANT text := format(
        $$^ALTER (?:ROLE (%1$s) IN )?DATABASE %1$s SET "?([\w.]+)"? TO ((?:'[^']*'|, )+)$ $$, name_pattern);
    granted CONSTANT text[] := ARRAY(
        SELECT split_part(unnest(setconfig), '=', 1) FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase
        WHERE datname = app EXCEPT SELECT 'covey.unloaded');
    part text[];
BEGIN
    FOR part IN SELECT regexp_matches(pg_temp.statements(script, old_role, app), rtrim(pattern)) LOOP
        IF pg_temp.is_apps_setting(part[2]) OR part[2] = ANY (granted) THEN
            PERFORM pg_temp.attempt(
                format('ALTER %s DATABASE %I SET %I TO %s', 'ROLE ' || part[1] || ' IN', target, part[2], part[3]));
        ELSE
            RAISE WARNING 'left out, because it needs a superuser: the setting %', part[2];
        END IF;
    END LOOP;
END $body$;

-- A role's settings belong to no database, yet they are replaced and undone with one. So a database that is not in
-- use stores them, as a setting for the role covey_apps, which never logs in.
CREATE FUNCTION pg_temp.store_role_settings(target text, settings text[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('ALTER ROLE covey_apps IN DATABASE %I SET covey.role_settings TO %L', target, settings);
END $$;

-- The stored value of a setting, as SET takes it. The elements of these lists are quoted as names.
CREATE FUNCTION pg_temp.quote_setting(name text, value text) RETURNS text LANGUAGE sql AS $$
    SELECT coalesce(string_agg(quote_literal(coalesce(replace(part[1], '""', '"'), part[2])), ', '), quote_literal(value))
    FROM regexp_matches(value, '"((?:[^"]|"")*)"|([^", ]+)', 'g') AS part
    WHERE name IN ('search_path', 'temp_tablespaces', 'local_preload_libraries')
$$;

-- Gives the role app the settings that the database incoming stores, and stores its present ones in its database.
CREATE FUNCTION pg_temp.exchange_role_settings(app text, incoming text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    present CONSTANT text[] := ARRAY(
        SELECT unnest(setconfig) FROM pg_db_role_setting WHERE setdatabase = 0 AND setrole = app::regrole);
    stored CONSTANT text[] := (
        SELECT substring(setting FROM '=(.*)')
        FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase, unnest(setconfig) AS setting
        WHERE datname = incoming AND setrole = 'covey_apps'::regrole AND starts_with(setting, 'covey.role_settings='));
BEGIN
    IF stored IS NULL THEN RETURN; END IF;
    PERFORM pg_temp.store_role_settings(app, present);
    EXECUTE format('ALTER ROLE covey_apps IN DATABASE %I RESET ALL', incoming);
    PERFORM pg_temp.attempt(format('ALTER ROLE %I RESET %I', app, name))
    FROM unnest(present) AS setting, split_part(setting, '=', 1) AS name WHERE pg_temp.is_apps_setting(name);
    PERFORM pg_temp.attempt(
        format('ALTER ROLE %I SET %I TO %s', app, name, pg_temp.quote_setting(name, substring(setting FROM '=(.*)'))))
    FROM unnest(stored) AS setting, split_part(setting, '=', 1) AS name WHERE pg_temp.is_apps_setting(name);
END $$;
SQL
