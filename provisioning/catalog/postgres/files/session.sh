# shellcheck shell=sh
# Read by the scripts that log in to an app's database, with PostgreSQL's programs in $bin.
# An app can give its database and its role defaults that would stop a dump or a load, or alter its rows.
# $neutral_options, as PGOPTIONS, takes precedence over them.
neutral_options=
for setting in role=none search_path=pg_catalog local_preload_libraries= default_transaction_read_only=off \
    statement_timeout=0 lock_timeout=0 idle_session_timeout=0 idle_in_transaction_session_timeout=0 \
    exit_on_error=off client_min_messages=warning standard_conforming_strings=on array_nulls=on \
    transform_null_equals=off quote_all_identifiers=off default_tablespace= work_mem=4MB maintenance_work_mem=64MB; do
    neutral_options="$neutral_options -c $setting"
done
case ${bin:?} in
*/1[0-6]/bin) ;;
*) neutral_options="$neutral_options -c transaction_timeout=0" ;;
esac
