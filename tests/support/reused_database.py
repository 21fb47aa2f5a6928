"""A PostgreSQL database that one worker's tests use in turn, and that is reset between them."""

from __future__ import annotations

import time

import psycopg

#: Everything that a reset cannot restore. A statement that rewrites a row of the catalogue changes
#: its ``xmin``. TRUNCATE and VACUUM rewrite ``pg_class``, so its rows are compared by value.
_DEFINITIONS = """
with own as (select oid from pg_database where datname = current_database())
select 'table, index or sequence ' || relname,
       (oid, relnamespace, relkind, relowner, relacl, reloptions, relrowsecurity,
        relforcerowsecurity, relreplident)::text
from pg_class where oid >= 16384 and relpersistence <> 't'
union all select 'columns', string_agg(a.xmin::text, ' ' order by attrelid, attnum)
from pg_attribute a join pg_class c on c.oid = attrelid
where attrelid >= 16384 and attnum > 0 and relkind = 'r' and relpersistence <> 't'
union all select 'constraint ' || conname, oid || ' ' || xmin from pg_constraint
where oid >= 16384 and connamespace <> pg_my_temp_schema()
union all select 'an object in ' || classid::regclass, objid::text from pg_depend
where objid >= 16384
union all select 'publication ' || pubname, xmin::text from pg_publication
union all select 'large object', oid::text from pg_largeobject_metadata
union all select 'trigger ' || tgname, oid || ' ' || xmin from pg_trigger
union all select 'function ' || proname, oid || ' ' || xmin from pg_proc where oid >= 16384
union all select 'rule ' || rulename, xmin::text from pg_rewrite where oid >= 16384
union all select 'policy ' || polname, xmin::text from pg_policy
union all select 'sequence ' || seqrelid::regclass, xmin::text from pg_sequence
union all select 'default', xmin::text from pg_attrdef
union all select 'default privileges', xmin::text from pg_default_acl
union all select 'schema ' || nspname, xmin::text from pg_namespace where nspname !~ '^pg_'
union all select 'settings', setconfig::text from pg_db_role_setting
where setdatabase in (table own) or (setdatabase = 0 and setrole in (0, current_user::regrole))
union all select 'database', (datdba, datacl, datallowconn, datconnlimit)::text
from pg_database where oid in (table own)
"""
_OTHER_SESSIONS = """
from pg_stat_activity
where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()
"""
_USED_TABLES = """
select oid::regclass::text from pg_class
where relkind = 'r' and relnamespace = 'public'::regnamespace and pg_relation_size(oid) > 0
"""
_END_SESSIONS_S = 60


class ReusedDatabase:
    """A database with all tables, and a session that restores its initial rows."""

    def __init__(self, url: str) -> None:
        self.url = url
        self._session = psycopg.connect(url, autocommit=True)
        # The triggers of append-only tables refuse to remove rows.
        self._session.execute("set session_replication_role = replica")
        self._initial_tables = self._select(_USED_TABLES)
        for table in self._initial_tables:
            self._session.execute(f"create temporary table initial_{table} as table {table}")
        self._sequences = [
            (name, *self._session.execute(f"select last_value, is_called from {name}").fetchone())
            for name in self._select("select sequencename from pg_sequences")
        ]
        self._definitions = self._read_definitions()

    def reset(self) -> list[str]:
        """Restore the initial state, or return the changes that prevent it."""
        if not self._end_other_sessions():
            return ["a process or thread that keeps connecting"]
        changed = self._definitions ^ self._read_definitions()
        if changed:
            return sorted({name for name, _ in changed})
        used = {*self._select(_USED_TABLES), *self._initial_tables}
        statements = [
            # Unlike DELETE, this also restores the order of new rows and the planner's estimates.
            f"truncate {', '.join(used)} cascade",
            "delete from pg_statistic where starelid >= 16384",
            *(f"insert into {name} table initial_{name}" for name in self._initial_tables),
            *(f"select setval('{name}', {at}, {called})" for name, at, called in self._sequences),
        ]
        self._session.execute(";".join(statements))
        return []

    def close(self) -> None:
        """End the session, so that the database can be dropped."""
        self._session.close()

    def _end_other_sessions(self) -> bool:
        deadline = time.monotonic() + _END_SESSIONS_S
        while self._select(f"select pg_terminate_backend(pid) {_OTHER_SESSIONS}"):
            if time.monotonic() > deadline:
                return False
            time.sleep(0.002)
        return True

    def _read_definitions(self) -> set[tuple[str, str]]:
        return set(self._session.execute(_DEFINITIONS))

    def _select(self, query: str) -> list:
        return [value for (value,) in self._session.execute(query)]
