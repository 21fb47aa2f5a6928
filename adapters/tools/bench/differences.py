"""Flatten the results of a benchmark run and compare two runs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from axis.errors import AxisError
from axis.structs import describe_json_error

#: Keys that tables omit, because the report page shows them as plots or in separate sections.
_EXCLUDED_KEYS: Final = frozenset({"series", "machine", "wrong", "bench"})


class MetricDifference(NamedTuple):
    """The values of one metric in two benchmark runs."""

    figure: str
    before: float
    now: float

    @property
    def change(self) -> str:
        """The change in percent, or an empty string if the earlier value was 0."""
        return f"{(self.now - self.before) / self.before * 100:+.1f} %" if self.before else ""

    @property
    def row(self) -> dict[str, Any]:
        """The difference as a JSON object."""
        return {**self._asdict(), "change": self.change}


def flatten_results(results: Mapping[str, Any]) -> dict[str, Any]:
    """Flatten nested benchmark results into a mapping with dotted keys.

    The rows of a list are named by their first field.
    """
    return dict(
        _flatten_value(
            {name: value for name, value in results.items() if name not in _EXCLUDED_KEYS}, ""
        )
    )


def _flatten_value(value: object, name: str) -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping):
        for key, item in value.items():
            yield from _flatten_value(item, f"{name}.{key}" if name else str(key))
    elif isinstance(value, list | tuple) and value and isinstance(value[0], Mapping):
        for row in value:
            (first, label), *rest = row.items()
            for key, item in rest:
                yield from _flatten_value(item, f"{name}.{first}={label}.{key}")
    elif isinstance(value, list | tuple):
        yield name, ", ".join(str(item) for item in value)
    else:
        yield name, value


def compare_results(before: Mapping[str, Any], now: Mapping[str, Any]) -> list[MetricDifference]:
    """Compare the numeric metrics that two benchmark runs have in common.

    The metrics are returned in the order in which the later run lists them.
    """
    old = flatten_results(before)
    return [
        MetricDifference(name, float(old[name]), float(value))
        for name, value in flatten_results(now).items()
        if _is_number(value) and _is_number(old.get(name))
    ]


def parse_results(content: bytes, *, bench: str, source: str) -> dict[str, Any]:
    """Parse the JSON results from an earlier run of the same benchmark.

    Raises:
        AxisError: ``bench.figures-unreadable``: the content is not JSON, or comes from another
            measurement.
    """
    try:
        results = msgspec.json.decode(content, type=dict[str, Any])
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise AxisError(
            "bench.figures-unreadable", source=source, reason=describe_json_error(error)
        ) from error
    got = results.get("bench")
    if got != bench:
        raise AxisError(
            "bench.figures-unreadable",
            source=source,
            reason=f"the results are from benchmark {str(got)[:40]!r}, not {bench!r}",
        )
    return results


def _is_number(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)
