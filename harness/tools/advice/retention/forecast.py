"""Collects the findings on retention, says how long a consumer may be away, and applies both to the table."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from fencepost.checkers.core.decision import Evidence
from fencepost.harness.options.cluster_files.described.description import Description, roles_of, values_of
from fencepost.harness.options.cluster_files.described.facts import Affects, Fact, FactName, without_source
from fencepost.harness.options.cluster_files.described.remote_metadata import remote_metadata_topics
from fencepost.harness.options.cluster_files.described.stores import Purpose, usual_purpose
from fencepost.harness.options.cluster_files.described.topics import (
    KAFKAS_TOPICS,
    OF_RETENTION,
    DescribedTopic,
)
from fencepost.harness.options.cluster_files.described.volumes import BrokerVolumes
from fencepost.harness.runtime.text.name_lists import SHORT_NAME, some_topics
from fencepost.harness.tools.advice.results.outcome import UNTIL_REPAIRED_US, DataLoss, FailureOutcome
from fencepost.harness.tools.advice.results.rows import EXPIRED_RECORDS, FULL_DISK
from fencepost.harness.tools.advice.results.table import RowResult, Table
from fencepost.harness.tools.advice.retention.findings import Harm, RetentionRisk
from fencepost.harness.tools.advice.retention.fitting import Limits, Load, fitting_limits
from fencepost.harness.tools.advice.retention.policies import (
    POLICY,
    SIZE,
    TIME,
    Policy,
    names_of,
    number_of,
    stated_words,
)
from fencepost.harness.tools.advice.retention.purposes import purpose_findings
from fencepost.harness.tools.advice.retention.space import Space, peak_bytes
from fencepost.harness.tools.advice.retention.units import size_words, time_words
from fencepost.histories.group_partitions import SHARE_TOPIC
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC, TIERED_BROKERS, is_on
from fencepost.model.configuration.properties_file import Property

_PERMANENT = "--permanent"
#: A cluster whose topics are not known is expected to have room for so many partitions on each broker.
_FEW_PARTITIONS = 20
_OF_BROKERS = ("log.retention.", "log.local.", "log.clean", "log.segment.", "log.roll.", "num.part", "default.rep")


@dataclass(frozen=True, slots=True)
class RetentionOptions:
    """What the command line adds to the description of the cluster."""

    brokers: int = 3
    has_new_topics: bool = True
    #: Names or patterns of topics.
    permanent: Sequence[str] = ()
    not_stores: Sequence[str] = ()
    volume_bytes: int | None = None
    of_brokers: Sequence[Property] = ()
    of_topics: Sequence[Property] = ()


@dataclass(frozen=True, slots=True)
class RetentionForecast:
    """What retention will do to the cluster. The findings are sorted by their harm."""

    findings: Sequence[RetentionRisk] = ()
    #: The policies of all topics, once for each way in which brokers are configured.
    variants: Sequence[Sequence[Policy]] = field(default=(), repr=False)
    volumes: Sequence[BrokerVolumes] = ()
    brokers: int = 0
    #: What `Space.demand` says.
    demand: str = ""
    #: Whether the input describes any topic of the user's.
    has_topics: bool = True
    #: With tiered storage, how long the disks last without the remote store.
    store_outage: str = ""

    @property
    def policies(self) -> list[Policy]:
        """The retention policies of all variants, as one list."""
        return [policy for variant in self.variants for policy in variant]

    def having(self, *harms: Harm) -> list[RetentionRisk]:
        """The findings with one of these harms."""
        return [finding for finding in self.findings if finding.harm in harms]

    def own_rows(self) -> dict[str, RowResult]:
        """The row `expired-records`, if some topic holds a program's state.

        Kafka's own topics count only if they lose.
        """
        lost = self.having(Harm.DELETES)
        stores = {
            policy.topic.name for policy in self.policies if policy.purpose and policy.topic.name not in KAFKAS_TOPICS
        }
        caveats = tuple(risk.text for risk in self.having(Harm.UNFIT, Harm.MAY_DELETE))
        if not stores and not lost and not caveats:
            return {}
        outcome = FailureOutcome(Evidence({"topics": len(stores) or len(lost)}))
        if lost:
            outcome = replace(outcome, records=DataLoss.NO_COPY, example=lost[0].text)
        return {EXPIRED_RECORDS: RowResult((outcome,), caveats)}

    def applied_to(self, table: Table) -> Table:
        """Return the table in which `full-disk` does not pass if several disks fill. That row's runs fill only one."""
        if FULL_DISK not in table or not self.having(Harm.FILLS, Harm.MAY_FILL):
            return table
        row = table[FULL_DISK].with_caveat("retention may let the disks of several brokers fill together")
        if self.having(Harm.FILLS):
            blocked = (
                replace(outcome, writes_us=max(outcome.writes_us or 0, UNTIL_REPAIRED_US)) for outcome in row.outcomes
            )
            row = replace(row, outcomes=tuple(blocked))
        return {**table, FULL_DISK: row}

    def with_limits(self, replicas: Mapping[str, int], brokers: int) -> RetentionForecast:
        """Propose limits that fit the volumes today, and also with these replicas by topic and this many brokers."""

        def grown(policy: Policy) -> Policy:
            number = replicas.get(policy.topic.name)
            return replace(policy, topic=replace(policy.topic, replicas=number, placement=())) if number else policy

        planned = [(list(map(grown, _on_disks(own))), max(brokers, self.brokers)) for own in self.variants if replicas]
        findings = list(self.findings)
        if not any(finding.shortage for finding in findings):
            if all(Space(policies, self.volumes, number).fits for policies, number in planned):
                return self
            shortage = "with more replicas, retention keeps more than the disks hold"
            findings.append(RetentionRisk(Harm.WARNING, f"first add space: {shortage}", shortage=shortage))
        if (limits := fitting_limits([*self._loads(), *planned], self.volumes)) is not None:
            findings = [_with_limits(finding, limits) if finding.shortage else finding for finding in findings]
        return replace(self, findings=findings)

    def _loads(self) -> list[Load]:
        """Return the topics. If none is described, the brokers' defaults are also tried on a few partitions."""
        loads: list[Load] = [(_on_disks(own), self.brokers) for own in self.variants]
        for policy in self.policies:
            if not (self.has_topics or policy.topic.name):
                loads.append(([replace(policy, topic=DescribedTopic("", _FEW_PARTITIONS, self.brokers))], self.brokers))
        return loads

    def open_facts(self) -> list[Fact]:
        """Return an unverified fact if the topics are not known, and few partitions would fill the disks."""
        sizes_bytes = [sum(own.sizes_bytes) for own in self.volumes if own.sizes_bytes]
        new = max((policy for policy in self.policies if not policy.topic.name), key=peak_bytes, default=None)
        if self.has_topics or any(finding.shortage for finding in self.findings):
            return []
        if new is None or not sizes_bytes or _FEW_PARTITIONS * peak_bytes(new) <= min(sizes_bytes):
            return []
        number = min(sizes_bytes) // peak_bytes(new) + 1
        finding = f"how many partitions there are; {number} full ones fill a disk of {size_words(min(sizes_bytes))}"
        remedy = "give the output of kafka-topics --describe"
        if limits := fitting_limits(self._loads(), self.volumes):
            remedy += f", make room for {_FEW_PARTITIONS} with {limits.words}"
        fact = without_source(FactName.PARTITIONS_FIT, finding, new.setting(SIZE).origin, remedy)
        return [replace(fact, affects=Affects.FULL_DISKS)]

    def shortest(self, name: str) -> tuple[int, Policy] | None:
        """The lowest retention time or size of the topics that consumers read, with its policy."""
        read = [policy for policy in self.policies if not policy.purpose and policy.topic.name != REMOTE_METADATA_TOPIC]
        limits = [(limit, policy) for policy in read if (limit := policy.limit(name)) is not None]
        return min(limits, key=lambda pair: pair[0], default=None)

    def absence(self, offsets_ms: int) -> str:
        """Say how long a consumer may be down before its records or offsets expire."""
        by_time, by_size = self.shortest(TIME), self.shortest(SIZE)
        if by_time and by_time[0] == offsets_ms and not by_size:
            return f"a consumer that is away for {time_words(offsets_ms)} loses records and offsets"
        limits = [
            words(found[0]) + unit + (f" ({name})" if 0 < len(name := found[1].topic.name) <= SHORT_NAME else "")
            for found, words, unit in ((by_time, time_words, ""), (by_size, size_words, " a partition"))
            if found
        ]
        records = f"records after {' or '.join(limits)}, and " if limits else ""
        return f"a consumer that is away loses {records}its offsets after {time_words(offsets_ms)}"


def _with_limits(finding: RetentionRisk, limits: Limits) -> RetentionRisk:
    verb = "first set" if finding.harm is Harm.WARNING else "Set"
    text = f"{verb} {limits.words}, or add space: {finding.shortage}"
    return replace(
        finding, text=text, topics=tuple(policy.topic for policy in limits.policies), settings=limits.settings
    )


def _on_disks(policies: Sequence[Policy]) -> list[Policy]:
    """Return the policies of the topics that can fill a disk.

    Streams and the share coordinator delete the records of their topics themselves.
    The metadata of tiered storage has only a few records for each segment.
    """
    small = (SHARE_TOPIC, REMOTE_METADATA_TOPIC)
    return [
        policy for policy in policies if policy.purpose is not Purpose.REPARTITION and policy.topic.name not in small
    ]


def forecast_of(description: Description, options: RetentionOptions) -> RetentionForecast:
    """Compare retention with the volumes and the topics' purposes. Raises PropertyError for a wrong number."""
    nodes = [properties for _, properties in description.nodes if "broker" in roles_of(properties)]
    brokers, volumes = max(options.brokers, len(nodes), len(description.placed_brokers)), description.volumes
    if options.volume_bytes:
        volumes = [BrokerVolumes((options.volume_bytes,), "--volume-size", brokers)]
    settings = [
        {item.name: item for item in (*own, *options.of_brokers) if item.name.startswith(_OF_BROKERS) and item.value}
        for own in nodes or [[]]
    ]
    distinct = {frozenset(values_of(setting.values()).items()): setting for setting in reversed(settings)}
    variants = [list(_policies(description, options, topic)) for topic in distinct.values()]
    findings: list[RetentionRisk] = []
    for policies in variants:
        space = Space(_on_disks(policies), volumes, brokers)
        findings += (*purpose_findings(policies), *space.findings(), *_without_effect(policies))
    findings += _of_undescribed(description, settings[0])
    if description.topics:
        findings += (
            RetentionRisk(Harm.MAY_DELETE, f"Check {_PERMANENT} {variant.topic.name}: no described topic has that name")
            for variant in variants[0]
            if variant.topic.origin == _PERMANENT
        )
    ranked = sorted(dict.fromkeys(findings), key=lambda finding: list(Harm).index(finding.harm))
    has_topics = any(topic.name not in KAFKAS_TOPICS for topic in description.topics)
    outage = space.store_outage()
    stated = (*description.unmodelled, *options.of_brokers, *(item for own in nodes for item in own))
    if not outage and not has_topics and any(item.name == TIERED_BROKERS and is_on(item.value) for item in stated):
        outage = "for how long the disks last if the remote store is down, give the output of kafka-topics --describe"
    return RetentionForecast(
        ranked, variants, volumes, brokers, space.demand(), has_topics=has_topics, store_outage=outage
    )


def _policies(description: Description, options: RetentionOptions, brokers: dict[str, Property]) -> Iterator[Policy]:
    """Yield the retention policy of each topic.

    A state topic that is not described is left out, because its program may create it with the right settings.
    """
    named = {store.topic: store.purpose for store in description.stores}
    topics = [*description.topics, *([DescribedTopic("")] if options.has_new_topics else [])]
    topics += [topic for topic in remote_metadata_topics(description, options.of_brokers) if topic not in topics]
    for topic in topics:
        purpose = named.get(topic.name) or usual_purpose(topic.name)
        # Filtered output of kafka-topics may have partitions without the line of their settings.
        if _matches(topic, options.not_stores) or (topic.placement and topic.partitions is None):
            purpose = None
        if purpose in (None, Purpose.CHANGELOG) and _matches(topic, options.permanent):
            purpose = Purpose.PERMANENT
        own = {item.name: item for item in (*topic.stated_settings, *topic.other_settings)}
        if topic.name != REMOTE_METADATA_TOPIC:
            own |= {item.name: item for item in options.of_topics}
        yield Policy(topic, own, brokers, purpose)
    for name in options.permanent:
        if not any(_matches(topic, [name]) for topic in topics):
            own = {item.name: item for item in options.of_topics}
            yield Policy(DescribedTopic(name, origin=_PERMANENT), own, brokers, Purpose.PERMANENT)


def _of_undescribed(description: Description, brokers: dict[str, Property]) -> Iterator[RetentionRisk]:
    """Yield a risk for state topics of unknown settings. One that a client uses first gets the brokers' defaults."""
    described, defaults = {topic.name for topic in description.topics}, Policy(DescribedTopic(""), {}, brokers)
    names = list(dict.fromkeys(store.topic for store in description.stores if store.topic not in described))
    if names and (time_ms := defaults.limit(TIME)) is not None:
        text = f"{some_topics(names)} must last, but the brokers' default retention is {time_words(time_ms)}"
        yield RetentionRisk(
            Harm.MAY_DELETE,
            f"{text}; give the output of kafka-topics --describe to check",
            tuple(map(DescribedTopic, names)),
        )


def _matches(topic: DescribedTopic, patterns: Sequence[str]) -> bool:
    return bool(topic.name) and any(fnmatchcase(topic.name, pattern) for pattern in patterns)


def _without_effect(policies: Sequence[Policy]) -> Iterator[RetentionRisk]:
    """Yield the settings of retention that do not do what they seem to."""
    if not policies:
        return
    cleaner = policies[0].brokers.get("log.cleaner.enable")
    if cleaner and cleaner.value.lower() == "false":
        text = f"Remove {stated_words(cleaner)}: without compaction, __consumer_offsets grows until the disks are full"
        yield RetentionRisk(Harm.MAY_FILL, text)
    first, *hidden = policies[0].inherited(TIME)
    if hidden[1:] and number_of(first) != number_of(hidden[0]):
        yield RetentionRisk(Harm.WARNING, f"{stated_words(first)} overrides {hidden[0].name}={hidden[0].value}")
    misnamed = (item for policy in policies for name, item in policy.own.items() if name not in OF_RETENTION)
    if item := next((item for item in misnamed if item.name.startswith(("log.", "retention", "cleanup"))), None):
        yield RetentionRisk(Harm.UNFIT, f"Rename {item.name} ({item.origin}): topics have {TIME}, {SIZE} and {POLICY}")
    plain = [policy for policy in policies if policy.purpose is None and policy.topic.name not in KAFKAS_TOPICS]
    if unlimited := [
        policy for policy in plain if policy.compacts and not policy.deletes and _expects_deletion(policy)
    ]:
        text = f"with {stated_words(unlimited[0].setting(POLICY))}, no retention applies to {names_of(unlimited)}"
        yield RetentionRisk(
            Harm.WARNING, f"{text}; new keys fill the disks", tuple(policy.topic for policy in unlimited)
        )
    if cut := [
        policy
        for policy in plain
        if policy.limit(TIME) is None and policy.limit(SIZE) and not policy.is_overridden(SIZE)
    ]:
        text = f"{stated_words(cut[0].setting(SIZE))} deletes records of {names_of(cut)}, although time does not"
        yield RetentionRisk(Harm.WARNING, text, tuple(policy.topic for policy in cut))


def _expects_deletion(policy: Policy) -> bool:
    return POLICY not in policy.own or any(
        policy.is_overridden(limit) and policy.number(limit) >= 0 for limit in (TIME, SIZE)
    )
