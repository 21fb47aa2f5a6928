"""Estimate the machines that a given traffic volume needs, from measured values.

Each input names its source, which is either a measurement or a marked assumption. The estimates for
the benchmark machine are compared with the values measured on it.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

#: Documents and statuses that the nation sends and receives in a month of 31 days (July 2025).
NATIONAL_MONTHLY_PACKAGES: Final = 2_800_000
MONTH_DAYS: Final = 31
_MB: Final = 1e6
_GB: Final = 1e9
_TB: Final = 1e12


@dataclass(frozen=True, slots=True, kw_only=True)
class CapacityInput:
    """An input value for the capacity model, with its unit and source."""

    value: float
    unit: str
    source: str  #: the command that measures it, or ``assumed`` and why


#: All inputs. Costs were measured with ``axis bench day --scale 0.1`` on two idle cores.
CAPACITY_INPUTS: Final[Mapping[str, CapacityInput]] = {
    "share of statuses": CapacityInput(
        value=0.61, unit="", source="national statistics, as used by axis bench day"
    ),
    "receivers of a document": CapacityInput(value=3.6, unit="", source="national statistics"),
    "size of a document": CapacityInput(
        value=268_000, unit="B", source="traffic mix of axis bench day (30 kB to 10 MB)"
    ),
    "size of a status": CapacityInput(
        value=2_000, unit="B", source="traffic mix of axis bench day"
    ),
    "working days of a month": CapacityInput(
        value=22, unit="", source="assumed: no traffic on non-working days"
    ),
    "share of the busiest hour": CapacityInput(
        value=0.2, unit="", source="assumed: fraction of a working day's traffic"
    ),
    "relay": CapacityInput(value=6.5, unit="ms/package", source="axis bench day"),
    "gateway, submit": CapacityInput(value=1.7, unit="ms/package", source="axis bench http"),
    "gateway, give out": CapacityInput(
        value=5.3, unit="ms/delivery", source="axis bench doors: listing, fetching and confirming"
    ),
    "notary": CapacityInput(value=0.26, unit="ms/package", source="axis bench day"),
    "PostgreSQL": CapacityInput(value=1.5, unit="ms/package", source="axis bench day"),
    "RabbitMQ": CapacityInput(value=0.89, unit="ms/package", source="axis bench day"),
    "offices of the bench": CapacityInput(
        value=1.5,
        unit="ms/package",
        source="axis bench day: the simulated offices run on the same two cores",
    ),
    "notary, most": CapacityInput(value=9_200, unit="entries/s", source="axis bench ledger"),
    "queue, most": CapacityInput(
        value=7_400, unit="notices/s", source="one quorum queue with publisher confirms"
    ),
    "entries of a package": CapacityInput(
        value=1, unit="", source="one entry for the validation result"
    ),
    "entries of a delivery": CapacityInput(
        value=3, unit="", source="one entry each for routing, fetching and confirmation"
    ),
    "tiles": CapacityInput(value=625, unit="B/entry", source="capacity planning worksheet"),
    "records of an entry": CapacityInput(
        value=1_120, unit="B/entry", source="capacity planning worksheet"
    ),
    "records of a delivery": CapacityInput(
        value=480, unit="B/delivery", source="capacity planning worksheet"
    ),
    "records of a package": CapacityInput(
        value=960, unit="B/package", source="capacity planning worksheet"
    ),
    "search of a document": CapacityInput(value=443, unit="B/document", source="axis bench search"),
    "transaction log": CapacityInput(
        value=2.5, unit="× database record size", source="assumed: 2 to 3"
    ),
    "copies of a body": CapacityInput(
        value=3, unit="", source="assumed: replication factor of the object store"
    ),
    "synced commits, most": CapacityInput(value=300, unit="MB/s", source="assumed: one NVMe disk"),
    "directory in memory": CapacityInput(
        value=149, unit="MB/process", source="axis bench directory"
    ),
    "offices": CapacityInput(value=123_000, unit="", source="national office directory"),
    "systems": CapacityInput(
        value=150,
        unit="",
        source="assumed: one system per province or ministry, plus a few for individual offices",
    ),
    "cores of a machine": CapacityInput(value=16, unit="", source="assumed"),
    "use of a core": CapacityInput(
        value=0.5, unit="", source="assumed: half of the capacity is reserved as headroom"
    ),
    "restore": CapacityInput(
        value=200, unit="MB/s", source="assumed: restoring a base backup from object storage"
    ),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class TrafficVolume:
    """A traffic volume, specified in packages per month."""

    per_month: float

    @property
    def per_day(self) -> float:
        """The number of packages per calendar day, as used by ``axis bench day``."""
        return self.per_month / MONTH_DAYS

    @property
    def per_second(self) -> float:
        """Packages per second in the busiest hour of a working day."""
        working = self.per_month / _get_input("working days of a month")
        return working * _get_input("share of the busiest hour") / 3600

    @property
    def deliveries(self) -> float:
        """The average number of deliveries per package.

        A document has several deliveries, and a status has one.
        """
        statuses = _get_input("share of statuses")
        return (1 - statuses) * _get_input("receivers of a document") + statuses

    @property
    def size_bytes(self) -> float:
        """The average package size in bytes."""
        statuses = _get_input("share of statuses")
        return (1 - statuses) * _get_input("size of a document") + statuses * _get_input(
            "size of a status"
        )

    @property
    def entries(self) -> float:
        """The average number of ledger entries per package, including its deliveries."""
        return _get_input("entries of a package") + self.deliveries * _get_input(
            "entries of a delivery"
        )

    @property
    def record_bytes(self) -> float:
        """The average database space used per package, in bytes.

        This includes the package's deliveries and ledger entries.
        """
        return (
            _get_input("records of a package")
            + self.deliveries * _get_input("records of a delivery")
            + self.entries * _get_input("records of an entry")
            + (1 - _get_input("share of statuses")) * _get_input("search of a document")
        )

    def compute_yearly_total(self, of_package: float) -> float:
        """Convert a per-package amount into a yearly total."""
        return self.per_day * 365 * of_package


def estimate_cpu_ms(load: TrafficVolume) -> dict[str, float]:
    """Return the processor time per package for each kind of process, in milliseconds."""
    return {
        "relay": _get_input("relay"),
        "gateway": _get_input("gateway, submit")
        + load.deliveries * _get_input("gateway, give out"),
        "notary": _get_input("notary"),
        "PostgreSQL": _get_input("PostgreSQL"),
        "RabbitMQ": _get_input("RabbitMQ"),
    }


def estimate_resources(load: TrafficVolume) -> dict[str, Any]:
    """Estimate the resources that a traffic volume requires.

    Each key names its unit.
    """
    cores = {
        name: load.per_second * ms / 1000 / _get_input("use of a core")
        for name, ms in estimate_cpu_ms(load).items()
    }
    machine = _get_input("cores of a machine")
    # The processes of the axis share machines; PostgreSQL and RabbitMQ have separate ones.
    axis_cores = sum(cores[name] for name in ("relay", "gateway", "notary"))
    bytes_in = load.per_second * load.size_bytes
    # A body crosses the network on submission, to three disks, to the relay, and to each receiver.
    moved = bytes_in * (1 + _get_input("copies of a body") + 1 + load.deliveries)
    log = load.per_second * load.record_bytes * _get_input("transaction log")
    return {
        "packages_per_day": round(load.per_day),
        "packages_per_s_busy": load.per_second,
        "deliveries_per_s_busy": load.per_second * load.deliveries,
        "entries_per_s_busy": load.per_second * load.entries,
        "cores": cores,
        "machines_axis": math.ceil(axis_cores / machine) + 1,  # one spare
        "machines_postgresql": 3,
        "machines_rabbitmq": 3,
        "cores_postgresql": cores["PostgreSQL"],
        "cores_rabbitmq": cores["RabbitMQ"],
        "network_mb_per_s_busy": moved / _MB,
        "log_mb_per_s_busy": log / _MB,
        "queues": 2 * _get_input("systems") + 6,
        "directory_mb_per_process": _get_input("directory in memory"),
        "bodies_tb_per_year": load.compute_yearly_total(load.size_bytes) / _TB,
        "stored_tb_per_year": load.compute_yearly_total(load.size_bytes)
        * _get_input("copies of a body")
        / _TB,
        "entries_per_year": load.compute_yearly_total(load.entries),
        "tiles_gb_per_year": load.compute_yearly_total(load.entries) * _get_input("tiles") / _GB,
        "records_gb_per_year": load.compute_yearly_total(load.record_bytes) / _GB,
        "restore_h_per_year_kept": load.compute_yearly_total(load.record_bytes)
        / _MB
        / _get_input("restore")
        / 3600,
    }


#: Labels for those keys of :func:`estimate_utilisation` that do not explain themselves.
_COMPONENT_LABELS: Final = {"notary: it alone gives places": "notary: sequencing of ledger entries"}


def estimate_utilisation(load: TrafficVolume) -> dict[str, float]:
    """Return the utilisation of each component that cannot be scaled out."""
    wanted = estimate_resources(load)
    return {
        "notary: it alone gives places": wanted["entries_per_s_busy"] / _get_input("notary, most"),
        "PostgreSQL: one primary's processors": wanted["cores"]["PostgreSQL"]
        * _get_input("use of a core")
        / _get_input("cores of a machine"),
        "PostgreSQL: one primary's log": wanted["log_mb_per_s_busy"]
        / _get_input("synced commits, most"),
        "PostgreSQL: a year of records, restored within a day": wanted["restore_h_per_year_kept"]
        / 24,
        "RabbitMQ: the intake queue": load.per_second / _get_input("queue, most"),
    }


def find_bottleneck(load: TrafficVolume) -> tuple[str, float]:
    """Return the bottleneck component and its capacity in packages per month."""
    name, used = max(estimate_utilisation(load).items(), key=lambda item: item[1])
    return name, load.per_month / used


def compare_with_measurements() -> Iterator[tuple[str, float, float]]:
    """Compare the capacity model's estimates with measured values.

    Each yielded item contains a name, the estimate and the measured value.
    """
    whole = (
        sum(_get_input(name) for name in ("relay", "notary", "PostgreSQL", "RabbitMQ"))
        + _get_input("offices of the bench")
    ) / 1000
    yield "packages/s in axis bench day on two cores", 2 / whole, 179
    load = TrafficVolume(per_month=NATIONAL_MONTHLY_PACKAGES)
    yield "packages per day", load.per_day, 90_323
    yield "deliveries per package in axis bench day", load.deliveries, 18_184 / 9_032
    trip = _get_input("gateway, submit") + _get_input("gateway, give out")
    yield "gateway time per round trip with 16 connections (ms)", trip, 7.0


def render_capacity_tables() -> str:
    """Render the capacity tables and their inputs as Markdown.

    The tables appear in ``docs/reference/capacity.md``.
    """
    nation, hundred = (
        TrafficVolume(per_month=NATIONAL_MONTHLY_PACKAGES * times) for times in (1, 100)
    )
    lines = ["| quantity | national volume | 100 × national volume |", "|---|---|---|"]
    for_nation, for_hundred = estimate_resources(nation), estimate_resources(hundred)
    for name, title in _ROW_TITLES.items():
        if name == "cores":
            for kind, cores in for_nation["cores"].items():
                more = _format_number(for_hundred["cores"][kind])
                lines.append(f"| peak-hour cores for {kind} | {_format_number(cores)} | {more} |")
        else:
            lines.append(
                f"| {title} | {_format_number(for_nation[name])} | "
                f"{_format_number(for_hundred[name])} |"
            )
    lines += [
        "",
        (
            "| component that cannot be scaled out | utilisation at national volume | "
            "utilisation at 100 × national volume |"
        ),
        "|---|---|---|",
    ]
    used = estimate_utilisation(hundred)
    for name, share in sorted(
        estimate_utilisation(nation).items(), key=lambda item: -used[item[0]]
    ):
        lines.append(f"| {_COMPONENT_LABELS.get(name, name)} | {share:.2%} | {used[name]:.0%} |")
    lines += ["", "| quantity | model estimate | measured value | ratio |", "|---|---|---|---|"]
    for name, estimate, measured in compare_with_measurements():
        lines.append(
            f"| {name} | {_format_number(estimate)} | {_format_number(measured)} | "
            f"{estimate / measured:.2f} |"
        )
    lines += ["", "| input | value | source |", "|---|---|---|"]
    for name, figure in CAPACITY_INPUTS.items():
        value = f"{_format_number(figure.value)} {figure.unit}".strip()
        lines.append(f"| {name} | {value} | {figure.source} |")
    return "\n".join(lines) + "\n"


#: Rows of the first table: key in the result of :func:`estimate_resources` → title.
_ROW_TITLES: Final[Mapping[str, str]] = {
    "packages_per_day": "packages per calendar day",
    "packages_per_s_busy": "packages/s in the peak hour of a working day",
    "deliveries_per_s_busy": "deliveries/s in the peak hour",
    "entries_per_s_busy": "ledger entries/s in the peak hour",
    "cores": "",
    "machines_axis": "16-core machines for gateways, relays and notaries, including one spare",
    "machines_postgresql": "PostgreSQL machines (one primary and two standbys)",
    "machines_rabbitmq": "RabbitMQ machines",
    "network_mb_per_s_busy": "total network traffic in the peak hour (MB/s)",
    "log_mb_per_s_busy": "PostgreSQL write-ahead log in the peak hour (MB/s)",
    "queues": "RabbitMQ queues",
    "directory_mb_per_process": "memory for the directory in each relay, gateway and "
    "scheduler (MB)",
    "bodies_tb_per_year": "package content per year (TB)",
    "stored_tb_per_year": "disk space for three copies of the package content, per year (TB)",
    "entries_per_year": "ledger entries per year",
    "tiles_gb_per_year": "ledger tiles per year (GB)",
    "records_gb_per_year": "PostgreSQL growth per year (GB)",
    "restore_h_per_year_kept": "restore time per year of retained records (hours)",
}


def _format_number(value: float) -> str:
    """Format a number with three significant digits.

    Numbers of 1000 or more are rounded to an integer instead.
    """
    if value >= 1000:
        return f"{value:,.0f}"
    return f"{value:.0f}" if value >= 100 or value == int(value) else f"{value:.3g}"


def _get_input(name: str) -> float:
    return CAPACITY_INPUTS[name].value
