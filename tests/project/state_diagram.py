"""Draw the state diagram of a delivery from the transition table, as an SVG image."""

from __future__ import annotations

import textwrap
from collections import defaultdict
from collections.abc import Iterator

from axis.delivery.transport.states import FINAL_STATES, TRANSITIONS, DeliveryEvent, DeliveryState

OPEN = [state for state in DeliveryState if state not in FINAL_STATES]
FINAL = [state for state in DeliveryState if state in FINAL_STATES]
WIDTH, OPEN_Y, FINAL_Y, BOX_HEIGHT = 1000, 160, 420, 36
HEADER = f"""\
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} 610" width="{WIDTH}" height="610">
<title>The states of a delivery</title>
<style>
text{{font:12px sans-serif;fill:#1c2733;text-anchor:middle}}
text{{paint-order:stroke;stroke:#fff;stroke-width:4}}
.name{{font:bold 14px sans-serif;stroke:none}}
rect,path{{fill:none;stroke:#52606d}}path{{stroke-width:1.4;marker-end:url(#arrow)}}
.open{{fill:#dbeafe}}.final{{fill:#f1f5f9}}.group{{stroke-dasharray:6 4}}
</style>
<marker id="arrow" viewBox="0 0 10 10" refX="9" refY="5" markerWidth="7" markerHeight="7" \
orient="auto"><polygon points="0,0 10,5 0,10" fill="#52606d"/></marker>
<rect width="{WIDTH}" height="610" style="fill:#fff;stroke:none"/>
<rect class="group" x="10" y="10" width="{WIDTH - 20}" height="340" rx="10"/>
<text class="name" x="65" y="32">In progress</text>
"""


def draw_state_diagram() -> str:
    """Return the diagram, which shows every transition that changes the state."""
    return HEADER + "\n".join([*_draw_open_states(), *_draw_final_states(), "</svg>\n"])


def _draw_open_states() -> Iterator[str]:
    """Draw a row of states, with forward transitions above it and backward ones below."""
    labels = []
    for source in OPEN:
        yield _draw_state(source, _get_centre(source, OPEN), OPEN_Y, "open")
        for event, target in TRANSITIONS[source].items():
            if target in OPEN and target is not source:
                steps = OPEN.index(target) - OPEN.index(source)
                # Longer arcs are higher and start farther out, so that arrowheads do not overlap.
                inset = (48 - 11 * abs(steps)) * (1 if steps > 0 else -1)
                start, end = _get_centre(source, OPEN) + inset, _get_centre(target, OPEN) - inset
                y = OPEN_Y if steps > 0 else OPEN_Y + BOX_HEIGHT
                bend = y - 44 * steps
                yield f'<path d="M{start} {y}C{start} {bend} {end} {bend} {end} {y}"/>'
                labels.append(_draw_text((start + end) // 2, y - 33 * steps + 4, event))
    yield from labels


def _draw_final_states() -> Iterator[str]:
    """Draw each final state, with the transitions into and out of it as text."""
    for state in FINAL:
        x = _get_centre(state, FINAL)
        sources: dict[DeliveryEvent, list[DeliveryState]] = defaultdict(list)
        for source, row in TRANSITIONS.items():
            for event, target in row.items():
                if target is state and source in OPEN:
                    sources[event].append(source)
        yield f'<path d="M{x} 350V{FINAL_Y}"/>'
        yield _draw_text(x, 388, ", ".join(sources))
        yield _draw_state(state, x, FINAL_Y, "final")
        origins = ", ".join(source for names in sources.values() for source in names)
        lines = [*textwrap.wrap(f"from {origins}", 22), "", ""][:3]
        lines += [f"{event} → {to}" for event, to in TRANSITIONS[state].items() if to is not state]
        for number, line in enumerate(lines):
            if line:
                yield _draw_text(x, FINAL_Y + BOX_HEIGHT + 22 + 18 * number, line)


def _get_centre(state: DeliveryState, row: list[DeliveryState]) -> int:
    return WIDTH * (2 * row.index(state) + 1) // (2 * len(row))


def _draw_state(state: DeliveryState, x: int, y: int, kind: str) -> str:
    box = f'<rect class="{kind}" x="{x - 62}" y="{y}" width="124" height="{BOX_HEIGHT}" rx="6"/>'
    return f'{box}<text class="name" x="{x}" y="{y + 23}">{state}</text>'


def _draw_text(x: int, y: int, text: str) -> str:
    return f'<text x="{x}" y="{y}">{text}</text>'
