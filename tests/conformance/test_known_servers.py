"""The databases that `server` starts, and their dumps, on the real programs."""

import gzip
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import bson
import psycopg
import pymongo
import pymysql
import pytest
import redis
from suite.prerequisites import providing

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.known_servers import SERVERS, Wanted
from fencepost.harness.tools.applications.effects.databases import names_of
from fencepost.harness.tools.applications.effects.items import MOST_BYTES
from fencepost.harness.tools.applications.effects.places import Demands
from fencepost.harness.tools.applications.effects.reading import DATABASE, GENERATED, TABLE, WRITTEN_TABLE, read_dump

pytestmark = pytest.mark.conformance


@contextmanager
def started(server: str, **keys: str) -> Iterator[LiveCluster]:
    with providing("mysql" if server == "mariadb" else server):
        SERVERS[server](Wanted("", None, None, ""))
    with LiveCluster(brokers=1, controllers=1, dependencies={"db": {"server": server, **keys}}) as cluster:
        yield cluster


def rows_of(cluster: LiveCluster) -> list[tuple[str, Any]]:
    finished = cluster.dependencies.dump("db", 1 << 20)
    assert finished.code == 0, finished.stderr
    lines = (line.split("\t") for line in sorted(finished.stdout.splitlines()))
    markers = (DATABASE, GENERATED, TABLE, WRITTEN_TABLE)
    return [(table, json.loads(row)) for table, row in lines if table not in markers]


def places_of(cluster: LiveCluster) -> dict[str, bool]:
    """Return each place, and whether it has the token 100000007."""
    finished = cluster.dependencies.dump("db", MOST_BYTES)
    assert finished.code == 0, finished.stderr
    dump = read_dump(finished.stdout, "db")
    names = names_of(dump, {}, Demands())
    return {names[location]: any("100000007" in item.tokens for item in items) for location, items in dump.items()}


def test_only_the_script_of_postgresql_is_a_superuser(tmp_path: Path) -> None:
    (script := tmp_path / "tables.sql").write_text("""CREATE PUBLICATION everything FOR ALL TABLES;
        CREATE USER other SUPERUSER; CREATE SCHEMA shop; CREATE TABLE shop."Orders" (whole int, body json)""")
    with started("postgresql", script=str(script)) as cluster:
        for user in ("postgres", "other"):
            with psycopg.connect(cluster.address_of("db"), user=user) as database:
                assert database.execute("SHOW is_superuser").fetchone() == ("off",)
        with pytest.raises(psycopg.OperationalError):
            psycopg.connect(cluster.address_of("db"), user="fencepost_superuser")
        with psycopg.connect(cluster.address_of("db")) as database:
            database.execute("""INSERT INTO shop."Orders" VALUES (7, '[\n1]')""")
        assert rows_of(cluster) == [("shop.Orders", {"whole": 7, "body": [1]})]


@pytest.mark.parametrize(("server", "user"), [("mysql", "root"), ("mariadb", "shop")])
def test_mysql_is_started_and_dumped(server: str, user: str, tmp_path: Path) -> None:
    (script := tmp_path / "tables.sql").write_text("CREATE TABLE `order` (id int, note text, raw blob, body json)")
    with started(server, script=str(script), user=user, database="shop") as cluster:
        port = int(cluster.dependencies.variables_of(0)["FENCEPOST_DEPENDENCY_DB_PORT"])
        with pymysql.connect(host="127.0.0.1", port=port, user=user, database="shop", autocommit=True) as database:
            database.cursor().execute("INSERT INTO `order` VALUES (7, 'ü\n', 'A', '[\n1]')")
            with pytest.raises(pymysql.OperationalError):
                database.cursor().execute("SELECT * FROM mysql.user")
        [(table, row)] = rows_of(cluster)
        assert json.loads(row.pop("body")) == [1]
        assert (table, row) == ("order", {"id": "7", "note": "ü\n", "raw": "\\x41"})


@pytest.mark.parametrize("query", ["", "?directConnection=true"])
def test_mongodb_is_started_and_dumped(query: str) -> None:
    with (
        started("mongodb", address="mongodb://127.0.0.1:{port}/shop" + query) as cluster,
        pymongo.MongoClient(cluster.address_of("db")) as client,
    ):
        assert ("setName" in client.admin.command("hello")) == bool(query)
        client.shop.orders.insert_one({"_id": 7, "raw": b"A"})
        assert rows_of(cluster) == [("orders", {"_id": 7, "raw": "\\x41"})]


def test_redis_is_started_and_dumped() -> None:
    with started("redis") as cluster, redis.Redis.from_url(cluster.address_of("db")[:-1] + "3") as client:
        client.set("cache", "a", ex=999)
        client.hset("hash", "field", "b")
        client.rpush("list", "c")
        client.zadd("ranks", {"d": 2})
        client.xadd("stream", {"field": "e"}, id="1-1")
        assert {row["key"]: (table, row["value"]) for table, row in rows_of(cluster)} == {
            "cache": ("(expiring)", "a"),
            "hash": ("(key)", {"field": "b"}),
            "list": ("(key)", "c"),
            "ranks": ("(key)", {"d": "2"}),
            "stream": ("(key)", ["1-1", ["field", "e"]]),
        }


@pytest.mark.parametrize("server", ["mysql", "mariadb"])
def test_no_value_or_name_fails_a_dump_of_mysql(server: str, tmp_path: Path) -> None:
    (script := tmp_path / "tables.sql").write_text("""CREATE TABLE t (id int, raw longblob, spot point,
        a text COLLATE utf8mb4_general_ci, b text COLLATE utf8mb4_unicode_ci, c text COLLATE latin1_bin,
        d text CHARSET utf16);
        INSERT INTO t VALUES (100000007, REPEAT(' ', 9000000), POINT(1, 2), 'a', 'b', 'c', 'd');
        CREATE TABLE oauth2client AS SELECT id FROM t; CREATE DATABASE other; CREATE TABLE other.t (id int)""")
    with started(server, script=str(script), database="shop") as cluster:
        assert places_of(cluster) == {"table:shop/t": True, "table:other/t": False, "table:oauth2client": True}


def test_no_date_fails_a_dump_of_mongodb() -> None:
    with started("mongodb") as cluster, pymongo.MongoClient(cluster.address_of("db")) as client:
        client.shop.t.insert_one({"_id": 100000007, "until": bson.DatetimeMS(1 << 60)})
        client.other.t.insert_one({})
        assert places_of(cluster) == {"table:shop/t": True, "table:other/t": False}


def test_the_databases_and_binary_values_of_redis_are_read() -> None:
    with started("redis") as cluster, redis.Redis.from_url(cluster.address_of("db")) as client:
        client.set("a", gzip.compress(b"order 100000007"), ex=90_000)
        client.hset("b", (100000007).to_bytes(4), "ü")
        client.move("b", 1)
        client.set("b", "")
        assert places_of(cluster) == {"cache:a": True, "redis:1/b": True, "redis:0/b": False}
        assert "(long-lived)" in dict(rows_of(cluster))


@pytest.mark.parametrize("server", ["mysql", "mariadb"])
def test_a_deadlock_of_mysql_rolls_the_transaction_back(server: str) -> None:
    with started(server, database="shop") as cluster:
        port = int(cluster.dependencies.variables_of(0)["FENCEPOST_DEPENDENCY_DB_PORT"])
        with pymysql.connect(host="127.0.0.1", port=port, user="root", database="shop") as database:
            execute = database.cursor().execute
            assert not database.server_capabilities & pymysql.constants.CLIENT.SSL
            execute("CREATE TABLE t (n int)")
            cluster.inject("reject-calls call=2 times=1")
            execute("INSERT INTO t VALUES (1)")
            with pytest.raises(pymysql.OperationalError, match="1213"):
                execute("INSERT INTO t VALUES (2)")
            execute("INSERT INTO t VALUES (3)")
            database.commit()
        assert rows_of(cluster) == [("t", {"n": "3"})]


@pytest.mark.parametrize("server", ["postgresql", "mysql", "mariadb"])
def test_a_dump_has_an_empty_table_only_if_it_was_never_written(server: str, tmp_path: Path) -> None:
    (script := tmp_path / "tables.sql").write_text("""CREATE TABLE unused (n int); CREATE TABLE outbox (n int);
        INSERT INTO outbox VALUES (1); DELETE FROM outbox WHERE n = 1""")
    with started(server, script=str(script)) as cluster:
        assert places_of(cluster) == {"table:unused": False}


@pytest.mark.parametrize(
    ("server", "serial"),
    [("postgresql", "serial"), ("postgresql", "int GENERATED ALWAYS AS IDENTITY"), ("mariadb", "serial")],
)
def test_a_dump_names_the_columns_that_the_server_can_number(tmp_path: Path, server: str, serial: str) -> None:
    (script := tmp_path / "tables.sql").write_text(f"""CREATE TABLE t (n {serial}, name char(9) PRIMARY KEY, total int);
        CREATE TABLE u (n bigint PRIMARY KEY, total int); CREATE TABLE v (total int);
        INSERT INTO t (name, total) VALUES ('a', 1); INSERT INTO u VALUES (1, 1); INSERT INTO v VALUES (1)""")
    with started(server, script=str(script)) as cluster:
        dump = read_dump(cluster.dependencies.dump("db", MOST_BYTES).stdout, "db")
    assert [row.generated for _, [row] in sorted(dump.items())] == [{"n"}, {"n"}, set()]
