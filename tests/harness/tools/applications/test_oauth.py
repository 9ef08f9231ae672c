"""The token endpoint, and real programs whose tokens expire."""

import base64
import gzip
import json
import sys
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest
from suite.command_line import in_process
from suite.locations import ROOT

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.results import load
from fencepost.histories.errors import InputError

EXAMPLE = ROOT / "examples" / "oauth"
GRANT = "grant_type=client_credentials"
#: Sends two records a second, and prints its tokens.
PRODUCER = """
import functools, json, os, sys, time, urllib.request
from confluent_kafka import Producer
def token():
    with urllib.request.urlopen(sys.argv[1], b"grant_type=client_credentials&client_id=shop") as response:
        print("got", text := json.load(response)["access_token"], flush=True)
    return text
token = functools.cache(token) if sys.argv[2] == "keeps" else token
login = {"sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _: (token(), time.time() + 10), "enable.idempotence": True}
servers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "security.protocol": "SASL_PLAINTEXT"}
producer = Producer(servers | login)
for number in range(int(sys.argv[3])):
    producer.produce("orders", str(number))
    time.sleep(0.5)
    producer.poll(0)
producer.flush(2)
"""


@pytest.fixture
def fencepost(monkeypatch, capfd, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    return in_process(monkeypatch, capfd)


def answer(cluster, body, login="", **headers):
    if login:
        headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    try:
        with urlopen(Request(cluster.token_url, body.encode(), headers), timeout=60) as response:
            return json.load(response)["expires_in"]
    except HTTPError as error:
        with error:
            return json.load(error)["error"]


def test_the_endpoint_checks_a_request_and_can_be_down():
    as_json = json.dumps({"grant_type": "client_credentials", "client_id": "shop", "client_secret": "a+b:c"})
    with LiveCluster(brokers=1, oauth=True, token_lifetime="30s", users={"shop": "a+b:c"}) as cluster:
        assert answer(cluster, GRANT, "shop:a+b:c") == answer(cluster, GRANT, "shop:a%2Bb%3Ac") == 30
        assert answer(cluster, f"{GRANT}&client_id=shop&client_secret=a%2Bb:c") == answer(cluster, as_json) == 30
        assert answer(cluster, GRANT, "shop:wrong") == answer(cluster, GRANT) == "invalid_client"
        assert answer(cluster, "grant_type=password", "shop:a+b:c") == "unsupported_grant_type"
        assert answer(cluster, "{") == answer(cluster, as_json, Origin="null") == "invalid_request"
        cluster.inject("refuse-calls token-endpoint times=1 for 1m")
        with pytest.raises(OSError, match=r"reset|pipe|closed"):
            answer(cluster, as_json)
        assert answer(cluster, as_json) == 30


@pytest.mark.parametrize("options", [{"token_lifetime": 5}, {"oauth": True, "token_lifetime": "500ms"}])
def test_a_lifetime_needs_oauth_and_whole_seconds(options):
    with pytest.raises(InputError, match="whole seconds"):
        LiveCluster(**options)


@pytest.mark.parametrize(
    ("habit", "records", "verdict"), [("renews", 60, "valid"), ("keeps", 60, "invalid"), ("keeps", 28, "unknown")]
)
def test_a_producer_must_renew_its_token_and_none_is_shown(fencepost, habit, records, verdict):
    options = "--json --skip-waits --topic orders --brokers 1 --oauth --token-lifetime 10s --recover-within 15s"
    _, out, err = fencepost(
        "exec", *options.split(), "--", sys.executable, "-c", PRODUCER, "{token_url}", habit, records
    )
    assert json.loads(out)["verdict"] == verdict, out + err
    assert ("a token that had expired" in out) == (habit == "keeps") or verdict == "unknown"
    assert "got ***" in err
    files = [path for path in Path().rglob("*") if path.is_file()]
    texts = [gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes() for path in files]
    assert texts
    assert not [text for text in (*texts, (out + err).encode()) if b".eyJzdWIi" in text]


@pytest.mark.soak
@pytest.mark.parametrize(
    ("argument", "case", "code", "words"),
    [("careful", "login", 0, "6 passed"), ("careless", "login/expiry", 1, "a token that had expired")],
)
def test_the_sweep_of_the_example(fencepost, argument, case, code, words):
    options = "--config", EXAMPLE / "fencepost.toml", "--store", "store", "--jobs", 1, "--case", case
    found, out, _ = fencepost("exec", "--skip-waits", *options, "--", sys.executable, EXAMPLE / "billing.py", argument)
    assert (found, words in " ".join(out.split())) == (code, True), out
