"""The directory of offices, with the history of their codes, names, parents and systems.

A fact, such as "this office has this code during this period", is written once. It is corrected by
a newer fact and never edited. This package computes results from facts and timestamps;
``axis.store`` reads and writes the facts.

An organ id in an envelope is an opaque key, and can be any text that the directory has as a code. A
code in an unusual form (QCVN 102:2016 §2.1, QĐ 20/2020/QĐ-TTg) causes warnings only.
"""
