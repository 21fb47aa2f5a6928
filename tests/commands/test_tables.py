"""A table fits its width, and keeps every word and telephone number whole."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from axis.commands.support.tables import lay_out_table

WORDS = ("UBND", "xã", "Thượng", "3673/CĐ-UBND", "0200 000 0017", "+84 24 3845 6789", "1 d 2 h")
CELLS = st.lists(st.sampled_from((*WORDS, "0d4e2c5a-1c1e-5d7e-9a53-2b9f2f1c0a11")), max_size=9)


@given(st.data(), st.integers(1, 9), st.sampled_from((60, 80, 120)))
def test_a_table_fits_and_loses_only_its_minor_columns(data, count, width):
    rows = data.draw(st.lists(st.lists(CELLS, min_size=count, max_size=count), max_size=3))
    spare = data.draw(
        st.lists(st.integers(1, count), unique=True).map(lambda s: [i for i in s if i < count])
    )
    cells = [[", ".join(cell) for cell in row] for row in rows]
    table = lay_out_table([f"column {index}" for index in range(count)], cells, width, spare)
    assert all(len(line) <= width for line in (*table.head, *table.body))
    assert set(table.dropped) <= set(spare)
    kept = [w for row in rows for i, cell in enumerate(row) if i not in table.dropped for w in cell]
    for word in set(kept):
        assert "\n".join(table.body).count(word) >= kept.count(word)


def test_minor_columns_are_dropped_before_text_is_wrapped():
    row = ["3673/CĐ-UBND", "V/v phòng, chống dịch bệnh trên đàn gia súc", "0d4e2c5a" * 4]
    table = lay_out_table(["number", "subject", "package"], [row], 80, spare=[2])
    assert (table.body, table.dropped) == ([f"{row[0]}  {row[1]}"], [2])
    assert lay_out_table(["number", "subject", "package"], [row], 120, spare=[2]).dropped == ()
