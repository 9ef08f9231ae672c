"""The commands that run and dump a fresh database, from the installed programs. All functions raise InputError.

In them, `{port}` is the server's port, and `{server_dir}` a folder that only this user can enter. A dump prints a line
for each row: the name of its table, a tab, and JSON. Further lines name each database and table, even an empty one.
"""

import re
import shlex
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.runtime.installed import installed_program
from fencepost.harness.tools.applications.effects.reading import (
    DATABASE,
    EXPIRING_KEY,
    GENERATED,
    LASTING_KEY,
    LONG_LIVED_KEY,
    TABLE,
    WRITTEN_TABLE,
)
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError

#: Debian, Red Hat and Homebrew keep the server's programs outside PATH.
_POSTGRESQL_FOLDERS = ("/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin", "/opt/homebrew/opt/postgresql@*/bin")

_POSTGRESQL_OPENING = """DO $$ DECLARE login text; BEGIN
  FOR login IN SELECT rolname FROM pg_roles WHERE rolcanlogin AND rolname <> current_user LOOP
    EXECUTE format('ALTER ROLE %1$I NOSUPERUSER; GRANT fencepost_clients TO %1$I', login);
  END LOOP; END $$"""
#: These two print the queries that dump the tables. A key that is one integer counts as generated, because
#: libraries such as Hibernate take it from a sequence that the table's definition does not name.
_POSTGRESQL_TABLES = f"""SELECT format('VALUES (%1$L), (%2$L || %3$L);
  SELECT %7$L || attname FROM pg_attribute WHERE attrelid = %8$s AND (attidentity <> %11$L
    OR attnum IN (SELECT adnum FROM pg_attrdef WHERE adrelid = attrelid AND pg_get_expr(adbin, adrelid) ~ %9$L)
    OR atttypid IN (20, 21, 23) AND ARRAY[attnum] IN
      (SELECT conkey FROM pg_constraint WHERE conrelid = attrelid AND contype = %10$L));
  SELECT %3$L || chr(9) || translate(to_json(whole.*)::text, %4$L, %5$L) FROM %6$s whole;',
  '{DATABASE}' || chr(9) || current_database(),
  CASE WHEN relkind = 'r' AND pg_relation_size(oid) = 0 THEN '{TABLE}' ELSE '{WRITTEN_TABLE}' END || chr(9),
  replace(oid::regclass::text, '"', ''), chr(10) || chr(13), '  ', oid::regclass,
  '{GENERATED}' || chr(9), oid, 'nextval', 'p', '') FROM pg_class
  WHERE relkind IN ('r', 'p') AND NOT relispartition AND relnamespace::regnamespace::text !~ '^(pg_|information_)'"""
#: The columns of one table may have collations that do not go together.
_MYSQL_TABLES = f"""SET group_concat_max_len = 1000000 /*!80003 , information_schema_stats_expiry = 0 */;
  SELECT CONCAT('SELECT "{DATABASE}", ', QUOTE(c.table_schema),
    '; SELECT "', IF(MAX(update_time) IS NULL, '{TABLE}', '{WRITTEN_TABLE}'), '", ', QUOTE(c.table_name),
    IFNULL(GROUP_CONCAT(IF(extra LIKE '%auto_increment%' OR column_default LIKE 'nextval%'
      OR column_key = 'PRI' AND data_type LIKE '%int', CONCAT('; SELECT "{GENERATED}", ', QUOTE(column_name)), NULL)
      SEPARATOR ''), ''),
    '; SELECT ', QUOTE(c.table_name), ', JSON_OBJECT(', GROUP_CONCAT(QUOTE(column_name), ', CONVERT(',
    IF(data_type REGEXP 'binary|blob|bit|geom|point|linestring|polygon|vector',
      'CONCAT(CHAR(92 USING ascii), "x", HEX(`', 'CONCAT("", (`'),
    REPLACE(column_name, '`', '``'), '`)) USING utf8mb4) COLLATE utf8mb4_bin'),
    ') FROM `', c.table_schema, '`.`', REPLACE(c.table_name, '`', '``'), '`;')
  FROM information_schema.columns c JOIN information_schema.tables USING (table_schema, table_name)
  WHERE table_type NOT LIKE '%VIEW' AND c.table_schema NOT IN ('mysql', 'sys', 'performance_schema')
  GROUP BY c.table_schema, c.table_name"""
_REDIS_KEYS = r"""local lines, hex, tab = { }, { }, string.char(9)
for byte = 0, 255 do hex[string.char(byte)] = string.format("%02x", byte) end
local function printable(value)
  if type(value) == "table" then
    local copy = { }
    for name, inner in pairs(value) do copy[printable(name)] = printable(inner) end
    return copy
  end
  if type(value) == "string" and value:find("[^ -~]") then return "\\x" .. value:gsub(".", hex) end
  return value
end
local reads = { string = { "MGET" }, hash = { "HGETALL" }, set = { "SMEMBERS" }, list = { "LRANGE", 0, -1 },
  zset = { "ZRANGE", 0, -1, "WITHSCORES" }, stream = { "XRANGE", "-", "+" }, ["ReJSON-RL"] = { "JSON.GET" } }
for database = 0, 15 do
  redis.call("SELECT", database)
  lines[#lines + 1] = ARGV[4] .. tab .. database
  for _, key in ipairs(redis.call("KEYS", "*")) do
    local kind = redis.call("TYPE", key).ok
    local read = reads[kind] or { "DUMP" }
    local values = redis.call(read[1], key, unpack(read, 2))
    if type(values) ~= "table" then values = { values } end
    if kind == "hash" or kind == "zset" then
      local named = { }
      for at = 1, #values, 2 do named[values[at]] = values[at + 1] end
      values = { named }
    end
    local seconds = redis.call("TTL", key)
    local lifetime = ARGV[seconds < 0 and 1 or seconds <= 86400 and 2 or 3]
    for _, value in ipairs(values) do
      lines[#lines + 1] = lifetime .. tab .. cjson.encode(printable({ key = key, value = value }))
    end
  end
end
return lines"""


class Wanted(NamedTuple):
    """The user's settings for a database that Fencepost starts.

    port: the placeholder by which other commands know it.
    """

    port: str
    user: str | None
    database: str | None
    address: str


class KnownServer(NamedTuple):
    """The built-in commands for one kind of database, which the user need not write into `[dependency.NAME]`.

    client: runs a script from its standard input, with all rights.
    opening: lets the application in, after the scripts.
    psql: runs a query as the application's user.
    """

    address: str
    command: str
    ready: str
    client: str
    dump: str
    opening: str | None = None
    psql: str | None = None


def postgresql_program(name: str) -> Path:
    """Return the path of a PostgreSQL program: from the PATH, or else from the newest installed release."""
    if (path := installed_program(name, *_POSTGRESQL_FOLDERS)) is None:
        raise InputError(f"{name} was not found; install PostgreSQL, for example with `apt-get install postgresql`")
    return Path(path)


def psql(program: Path) -> str:
    """Return the start of a command line that prints only values, and stops at the first error."""
    return f"{shlex.quote(str(program))} -X -qAtw -v ON_ERROR_STOP=1"


def _program(package: str, *names: str) -> str:
    """Return the first of these programs that is installed, quoted for the shell."""
    for name in names:
        if path := installed_program(name):
            return shlex.quote(path)
    raise InputError(f"{names[0]} was not found; install {package}")


def _own_program(name: str) -> str:
    return shlex.join([sys.executable, "-P", str(Path(__file__).parents[1] / "dependencies" / f"{name}.py")])


def _account(wanted: Wanted, usual_user: str) -> tuple[str, str]:
    user = wanted.user or usual_user
    database = wanted.database or user
    if not all(re.fullmatch(r"\w[\w.-]{0,62}", name, re.ASCII) for name in (user, database)):
        raise InputError("user and database have up to 63 letters, digits, '.', '_' and '-'")
    return user, database


def _postgresql(wanted: Wanted) -> KnownServer:
    user, database = _account(wanted, "postgres")
    folder = postgresql_program("initdb").resolve().parent
    local = f"{psql(folder / 'psql')} -h {{server_dir}} -p {{port}}"
    admin = f"{local} -U fencepost_superuser -d"
    databases = f"{admin} postgres -c 'SELECT datname FROM pg_database WHERE NOT datistemplate'"
    tables = f'{admin} "$name" -c {shlex.quote(_POSTGRESQL_TABLES)} | {admin} "$name"'
    return KnownServer(
        address=f"postgresql://{user}@{LOOPBACK}:{{port}}/{database}",
        command=f"{_own_program('postgresql')} {shlex.quote(str(folder))} {{server_dir}} {{port}} {user} {database}",
        ready=databases,
        client=f"{local} -U {user} -d {database}",
        dump=f"{databases} | while read -r name; do {tables} || exit; done",
        opening=f"{admin} postgres -c {shlex.quote(_POSTGRESQL_OPENING)}",
        psql=f"{psql(folder / 'psql')} -h {LOOPBACK} -p {wanted.port} -U {user} -d {database}",
    )


def _mysql(servers: tuple[str, ...], wanted: Wanted) -> KnownServer:
    user, database = _account(wanted, "root")
    package = "MySQL or MariaDB, for example with `apt-get install mariadb-server`"
    server = _program(package, *servers)
    options = "--no-defaults --protocol=socket -S {server_dir}/socket -u root --default-character-set=utf8mb4 -BNr"
    client = f"{_program(package, 'mariadb', 'mysql')} {options} --max-allowed-packet=1G {database}"
    return KnownServer(
        address=f"mysql://{user}@{LOOPBACK}:{{port}}/{database}",
        command=f"{_own_program('mysql')} {server} {{server_dir}} {{port}} {user} {database}",
        ready=f"{client} -e 'SELECT 1'",
        client=client,
        dump=f"{client} -e {shlex.quote(_MYSQL_TABLES)} | {client}",
    )


def _mongodb(wanted: Wanted) -> KnownServer:
    _, database = _account(wanted, "test")
    options = (
        f"--bind_ip {LOOPBACK} --port {{port}} --dbpath {{server_dir}} --nounixsocket --wiredTigerCacheSizeGB 0.25"
    )
    # Any other client would learn the address of a replica set's member, and pass the proxy by.
    if "directconnection=true" in wanted.address.lower():
        options += " --replSet rs0"
    address = f"mongodb://{LOOPBACK}:{{port}}/{database}"
    return KnownServer(
        address=address,
        command=f"{_program('MongoDB', 'mongod')} {options}",
        ready=f"{_own_program('mongodb')} ready {{port}}",
        client=f'run() {{ mongosh --quiet --norc {address} --eval "$(cat)"; }}; run',
        dump=f"{_own_program('mongodb')} dump {{port}}",
    )


def _redis(_: Wanted) -> KnownServer:
    package = "Redis, for example with `apt-get install redis-server`"
    server = _program(package, "redis-server", "valkey-server")
    client = f"{_program(package, 'redis-cli', 'valkey-cli')} -h {LOOPBACK} -p {{port}}"
    script = shlex.join(["EVAL", _REDIS_KEYS, "0", LASTING_KEY, EXPIRING_KEY, LONG_LIVED_KEY, DATABASE])
    return KnownServer(
        address=f"redis://{LOOPBACK}:{{port}}/0",
        # In a folder of its own, it neither loads nor replaces a dump.rdb of the user's.
        command=f"{server} --bind {LOOPBACK} --port {{port}} --save '' --dir {{server_dir}}",
        ready=f"{client} ping",
        client=f"{client} --pipe",
        dump=f"{client} -e --raw {script}",
    )


SERVERS: dict[str, Callable[[Wanted], KnownServer]] = {
    "postgresql": _postgresql,
    "mysql": partial(_mysql, ("mysqld", "mariadbd")),
    "mariadb": partial(_mysql, ("mariadbd", "mysqld")),
    "mongodb": _mongodb,
    "redis": _redis,
}
