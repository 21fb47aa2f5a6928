"""Compare a verified audit file with what the auditor got elsewhere, and say what is proven."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

import msgspec
from cryptography import x509

from axis.bilingual import BilingualText, untranslated
from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.events import LedgerEvent
from axis.ledger.logs import get_log_year, is_same_ledger
from axis.ledger.merkle import MerkleFrontier, hash_leaf
from axis.ledger.note import VerifierKey
from axis.ledger.tiles import TILE_WIDTH, LedgerTile, parse_bundle
from axis.ledger.timestamp import verify_timestamp_response
from axis.services.audit.archive.layout import ARCHIVE_KIND, AuditManifest, Leaf, Position
from axis.services.audit.archive.references import Reference, parse_references, read_link
from axis.services.audit.archive.verify import TreeMark, VerifiedArchive, verify_archive
from axis.services.audit.export_files import ExportFiles
from axis.services.audit.export_source import ProgressCallback
from axis.services.audit.manifest import MANIFEST_FILE
from axis.services.audit.texts import format_local_time, say
from axis.services.ledger.tilesource import TileSource
from axis.structs import prepare_struct_type
from axis.trust.extensions import strip_malformed_extensions

_EMPTY_LOG: Final = TreeMark(0, MerkleFrontier().root, 0)


class _PublicFields(msgspec.Struct, gc=False):
    time: str
    event: str
    facts: dict[str, str | int] = {}


_decode_leaf = msgspec.json.Decoder(prepare_struct_type(_PublicFields)).decode


@dataclass(slots=True, kw_only=True)
class AuditVerdict:
    """What an audit file proves, given that no check has failed."""

    name: str
    manifest: AuditManifest
    fingerprint: str
    state: str = "unconfirmed"  #: or ``partly-confirmed``, ``confirmed`` or ``doubtful``
    confirmed_rows: int = 0  #: the steps that something from elsewhere covers
    is_complete: bool = False  #: ledger copies show that the period has no other entries
    proven: list[BilingualText] = field(default_factory=list)
    unproven: list[BilingualText] = field(default_factory=list)
    doubts: list[BilingualText] = field(default_factory=list)


def is_audit_file(files: ExportFiles) -> bool:
    """Return whether an export claims to be an audit file, and not a folder without proofs."""
    return files.decode(MANIFEST_FILE, dict).get("kind") == ARCHIVE_KIND


def judge_series(
    found: Sequence[ExportFiles],
    trusted: VerifierKey | str,
    references: Sequence[Reference] = (),
    *,
    witnesses: Sequence[VerifierKey] = (),
    tsa_roots: Sequence[x509.Certificate] = (),
    progress: ProgressCallback = lambda done, size: None,
) -> list[AuditVerdict]:
    """Verify one or more audit files, and return their verdicts from the oldest to the newest.

    Each file must agree with the one before it. Only references, cosignatures and timestamps
    confirm a file, and what confirms a later file also confirms the earlier ones.

    Raises:
        AxisError: a check has failed.
    """
    series = sorted(
        ((parse_references(each.name, each.read(MANIFEST_FILE))[-1], each) for each in found),
        key=lambda pair: (pair[0].position, pair[0].created_at),
    )
    verdicts, left, carried = list[AuditVerdict](), list(references), list[Reference]()
    while series:
        files, previous = series.pop()[1], series[-1][0] if series else None
        own = [r for r in left if r.copy or not previous or r.position > previous.position]
        left = [each for each in left if each.copy or each not in own]
        names = [name for name in files.sizes if name.endswith(".checkpoint")]
        included = [parse_references(name, files.read(name))[0] for name in names]
        earlier = [*own, *filter(None, [previous])]
        wanted = [each.position for each in (*earlier, *carried, *included)]
        archive = verify_archive(files, trusted, wanted, progress)
        is_continued = bool(verdicts and verdicts[0].manifest.after)
        comparison = _Comparison(files.name, archive, is_continued, progress)
        comparison.check_series(earlier)
        for reference in (*earlier, *carried):
            comparison.compare(reference, untranslated(reference.name), reference is not previous)
        vouched = list(_iter_vouched(files, archive, witnesses, tsa_roots))
        for reference, source in vouched:
            comparison.compare(reference, source, True)
        if (witnesses or tsa_roots) and not (vouched or carried):
            comparison.verdict.doubts.append(say("unwitnessed"))
        verdicts.insert(0, comparison.conclude())
        is_carried = previous and comparison.has_confirmed(previous.position)
        carried = [Reference(files.name, previous.checkpoint)] if previous and is_carried else []
    return verdicts


def _iter_vouched(
    files: ExportFiles,
    archive: VerifiedArchive,
    witnesses: Sequence[VerifierKey],
    tsa_roots: Sequence[x509.Certificate],
) -> Iterator[tuple[Reference, BilingualText]]:
    """Yield the file's checkpoints that a trusted witness or authority has signed."""
    notes = [files.read(n).decode(errors="replace") for n in files.sizes if n.startswith("witness")]
    for note in (*notes, *(log.note for log in archive.manifest.logs)) if witnesses else ():
        signed = verify_checkpoint(note, archive.key.for_note(note), witnesses)
        if cosigners := ", ".join(each.key.name for each in signed.cosigners):
            yield Reference(cosigners, signed.checkpoint), untranslated(cosigners)
    for name in (name for name in files.sizes if tsa_roots and name.endswith(".tsr")):
        stamped = files.read(name.removesuffix(".tsr") + ".checkpoint")
        repair = strip_malformed_extensions
        at = verify_timestamp_response(files.read(name), stamped, tsa_roots, repair=repair)
        yield parse_references(name, stamped)[0], say("timestamp", time=format_local_time(str(at)))


class _Comparison:
    """Collects how much of a file its references confirm."""

    def __init__(
        self, name: str, archive: VerifiedArchive, is_continued: bool, progress: ProgressCallback
    ) -> None:
        self._archive, self._manifest = archive, archive.manifest
        self._is_continued, self._progress = is_continued, progress
        self._confirmed: dict[int, TreeMark] = {}
        self._scanned: set[int] = set()
        self._is_cut = False  # the period has gone on after the export
        self._has_start = self._manifest.after is None  # or the earlier file has been compared
        self._has_end = is_continued or not archive.end_time  # or a copy goes on after the period
        self.verdict = AuditVerdict(
            name=name, manifest=archive.manifest, fingerprint=archive.key.fingerprint
        )

    def check_series(self, references: Sequence[Reference]) -> None:
        """Check that a file made with ``--after`` continues the latest earlier one."""
        manifest, after = self._manifest, self._manifest.after
        if after is None:
            return
        head = manifest.build_series_position().head  # the operator could misstate a time
        earlier = [each for each in references if each.manifest and each.position <= head]
        last = max(earlier, key=lambda each: (each.position, each.created_at), default=None)
        if last is None or (previous := last.manifest) is None:
            self.verdict.unproven.append(say("unchained"))
            return
        end = previous.build_series_position()
        # An earlier start only repeats entries. The period matters if it hides some after it.
        is_same_period = (after.since, after.until) == (end.since, end.until)
        skips_nothing = after.head <= end.start or (after.head <= end.head and is_same_period)
        is_wider = previous.filters and not manifest.filters
        if after.start > end.start or after.cutoff != end.cutoff or not skips_nothing or is_wider:
            raise AxisError("audit.series-broken", source=last.name)
        self._has_start = True
        self.verdict.proven += [say("continues", source=last.name)] * (not manifest.filters)

    def has_confirmed(self, position: Position) -> bool:
        """Return whether the references cover a log up to a size."""
        return self._confirmed.get(position[0], _EMPTY_LOG).size >= position[1]

    def compare(self, reference: Reference, source: BilingualText, is_trusted: bool) -> None:
        """Compare the file with one checkpoint, and with its entries if they are there."""
        archive, (log, size) = self._archive, reference.position
        if not is_same_ledger(reference.checkpoint.origin, archive.key.name):
            raise AxisError("audit.other-ledger", source=reference.name)
        if reference.manifest == self._manifest:
            raise AxisError("audit.not-a-reference", source=reference.name)
        mark = archive.marks.get((log, size), _EMPTY_LOG)
        gaps = [gap for gap in self._manifest.list_gaps() if not gap.is_dismissal]
        may_be_lost = any(
            g.covers(log) and (log, size) > (g.common_log, g.common_size) for g in gaps
        )
        signed = archive.checkpoints[log].size if log in archive.checkpoints else 0
        missing, seals = list[Position](), list[Leaf]()
        root = reference.checkpoint.root if mark.size == size else None
        if reference.copy is not None:
            try:
                root, missing, later = self._scan(reference, reference.copy, mark.size, seals)
            except (ValueError, LookupError, TypeError) as error:
                raise AxisError("audit.not-a-reference", source=reference.name) from error
        is_earlier = "" < reference.created_at < self._manifest.created_at
        is_closed = log < max(archive.checkpoints)
        differs = root not in (None, mark.root) or (size > signed and (is_earlier or is_closed))
        if differs and not may_be_lost:
            raise AxisError("audit.history-differs", source=reference.name, log=log)
        if differs or root is None:
            doubt = "lost" if differs else "unlinked"
            self.verdict.doubts.append(say(doubt, source=source, log=log, size=size))
            return
        if missing:
            raise AxisError("audit.rows-missing", entry="{}/{}".format(*missing[0]))
        for seal in seals:
            archive.rows.check_seal(seal)
        if mark.size and is_trusted:
            self._confirmed[log] = max(mark, self._confirmed.get(log, mark))
            self.verdict.proven.append(say("agrees", source=source, size=mark.size, log=log))
        if reference.copy is not None and self._has_start and not self._manifest.filters:
            self._scanned |= {log} if size >= signed else set()
            self.verdict.proven.append(say("scanned", source=source))
            self.verdict.unproven += [say("later", source=source, count=later)] * bool(later)
            self._is_cut |= bool(later) and self._manifest.until < "9998" and not self._is_continued

    def _scan(
        self, reference: Reference, copy: TileSource, marked: int, seals: list[Leaf]
    ) -> tuple[bytes, list[Position], int]:
        """Return a copy's root at a size, an entry that the file lacks, and the count of later.

        The facts of its daily seals are added to ``seals``.
        """
        archive, manifest, (log, size) = self._archive, self._manifest, reference.position
        tree, head = MerkleFrontier(), manifest.build_series_position().head
        root, missing, later = tree.root, list[Position](), 0
        end = min(manifest.until, manifest.created_at)
        while tree.size < size:
            self._progress(tree.size, size)
            tile = LedgerTile(None, tree.size // TILE_WIDTH, min(size - tree.size, TILE_WIDTH))
            for entry in parse_bundle(copy.read(tile), tile.width):
                position = log, tree.size
                tree.add(hash_leaf(entry))
                root = tree.root if tree.size == marked else root
                if manifest.filters or (archive.first or head) <= position <= archive.last:
                    continue
                time = (leaf := _decode_leaf(entry)).time
                if leaf.event == LedgerEvent.READINGS_RECORDED:
                    seals.append(leaf.facts)
                self._has_end |= position >= head and time >= end
                if not manifest.selects(position, time):
                    continue
                if position >= head and (self._is_continued or time >= manifest.created_at):
                    later += 1
                elif not missing:
                    missing.append(position)
        if tree.root != reference.checkpoint.root:
            raise AxisError("audit.not-a-reference", source=reference.name)
        return root, missing, later

    def conclude(self) -> AuditVerdict:
        """Return the verdict."""
        archive, manifest, verdict = self._archive, self._manifest, self.verdict
        for log in reversed(manifest.logs):  # a confirmed first entry confirms the log before it
            link = read_link(log.entry)
            if link and self._confirmed.get(log.number, _EMPTY_LOG).size:
                number, mark = link.position[0], archive.marks[link.position]
                self._confirmed[number] = max(mark, self._confirmed.get(number, mark))
        rows, steps = archive.rows, archive.rows.totals["steps"]
        verdict.confirmed_rows = sum(mark.rows for mark in self._confirmed.values())
        own = [say("rows", count=steps), *[say("unbroken")] * (not manifest.filters)]
        if days := sorted(rows.sealed_days):
            own.append(say("sealed", first=days[0], last=days[-1]))
        verdict.proven[:0] = own
        newer = sum(
            not self.has_confirmed((log, index + 1))
            for log, indexes in archive.supports.items()
            for index in indexes
        )
        if not self._confirmed:
            verdict.unproven.insert(0, say("no-reference"))
        elif (uncovered := steps - verdict.confirmed_rows) or newer:
            verdict.state = "partly-confirmed" if verdict.confirmed_rows else "unconfirmed"
            verdict.unproven[:0] = [say("newer-proofs", count=newer)] * bool(newer)
            verdict.unproven[:0] = [say("uncovered", count=uncovered)] * bool(uncovered)
        else:
            verdict.state = "confirmed"
        start = (manifest.after.start if manifest.after else archive.first or (0, 0))[0]
        unscanned = [
            str(log)
            for log in sorted(archive.checkpoints.keys() - self._scanned)
            if log >= start or (not manifest.after and get_log_year(log) >= int(manifest.since[:4]))
        ]
        if manifest.filters:
            verdict.unproven.append(say("filtered"))
        elif unscanned and not manifest.after:
            verdict.unproven.append(say("unscanned", logs=", ".join(unscanned)))
        if not (self._has_end or manifest.filters):
            verdict.unproven.append(say("open-end", time=format_local_time(archive.end_time)))
        is_bounded = self._has_start and self._has_end and not self._is_cut
        verdict.is_complete = is_bounded and not manifest.filters and not unscanned
        verdict.unproven += [say("retired")] * archive.is_key_retired
        if (
            unsealed := rows.totals["access"] - sum(rows.sealed_days.values())
        ) or not manifest.filters:
            verdict.unproven.append(say("unsealed", count=unsealed))
        verdict.unproven += [say("purged", day=rows.purged_before)] * bool(rows.purged_before)
        verdict.unproven.append(say("statement"))
        if rows.unproven_changes:
            verdict.doubts.append(say("unproven-changes", count=rows.unproven_changes))
        if manifest.unsigned and not self._is_continued:
            verdict.doubts.append(say("unsigned", count=manifest.unsigned))
        verdict.state = "doubtful" if verdict.doubts else verdict.state
        return verdict
