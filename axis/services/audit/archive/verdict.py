"""Compare a verified audit file with what the auditor got elsewhere, and say what is proven."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from cryptography import x509

from axis.bilingual import BilingualText, translated, untranslated
from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.logs import get_log_year, is_same_ledger
from axis.ledger.merkle import MerkleFrontier
from axis.ledger.note import VerifierKey
from axis.ledger.timestamp import verify_timestamp_response
from axis.services.audit.archive.answers import NO, NOT_CHECKED, YES, AuditVerdict, add_own_findings
from axis.services.audit.archive.copy_scan import CopyScan
from axis.services.audit.archive.layout import ARCHIVE_KIND, AuditManifest, Position
from axis.services.audit.archive.references import Reference, parse_references, read_link
from axis.services.audit.archive.verify import TreeMark, VerifiedArchive, verify_archive
from axis.services.audit.export_files import ExportFiles
from axis.services.audit.export_source import ProgressCallback
from axis.services.audit.manifest import MANIFEST_FILE
from axis.services.audit.texts import format_local_time, say
from axis.trust.extensions import strip_malformed_extensions

_EMPTY_LOG: Final = TreeMark(0, MerkleFrontier().root, 0)


def is_audit_file(files: ExportFiles) -> bool:
    """Return whether an export claims to be an audit file, and not a folder without proofs."""
    return files.decode(MANIFEST_FILE, dict).get("kind") == ARCHIVE_KIND


def judge_series(
    found: Sequence[ExportFiles],
    trusted: VerifierKey | Collection[str],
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
    for each in found:  # a malformed manifest is no fault of a reference
        each.decode(MANIFEST_FILE, AuditManifest)
    series = sorted(
        ((parse_references(each.name, each.read(MANIFEST_FILE))[-1], each) for each in found),
        key=lambda pair: (pair[0].position, pair[0].created_at),
    )
    verdicts, left = list[AuditVerdict](), list(references)
    carried: list[tuple[Reference, BilingualText]] = []  # what a later file's references confirm
    covered: Position = (0, 0)  # later files have all entries of the ledger up to here
    while series:
        files, previous = series.pop()[1], series[-1][0] if series else None
        own = [r for r in left if r.copy or not previous or r.position > previous.position]
        left = [each for each in left if each.copy or each not in own]
        names = [name for name in files.sizes if name.endswith(".checkpoint")]
        included = [parse_references(name, files.read(name))[0] for name in names]
        earlier = [*own, *filter(None, [previous])]
        wanted = [each.position for each in (*earlier, *(r for r, _ in carried), *included)]
        archive = verify_archive(files, trusted, wanted, progress)
        is_continued = bool(verdicts and verdicts[0].manifest.after)
        comparison = _Comparison(files.name, archive, is_continued, covered, progress)
        continued = comparison.check_series(earlier)
        is_unbroken = previous and continued is previous and not archive.manifest.filters
        covered = (
            max(covered, archive.manifest.build_series_position().head) if is_unbroken else (0, 0)
        )
        for reference in earlier:
            comparison.compare(reference, untranslated(reference.name), reference is not previous)
        vouched = [*carried, *_iter_vouched(files, archive, witnesses, tsa_roots)]
        for reference, source in vouched:
            comparison.compare(reference, source, True)
        if (witnesses or tsa_roots) and not vouched:
            comparison.verdict.add("independent", NOT_CHECKED, say("unwitnessed"), is_doubt=True)
        verdicts.insert(0, comparison.conclude())
        carried = []
        if previous and comparison.has_confirmed(previous.position):
            carried = [
                (Reference(files.name, previous.checkpoint), source)
                for source in comparison.sources
            ]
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
        self,
        name: str,
        archive: VerifiedArchive,
        is_continued: bool,
        covered: Position,
        progress: ProgressCallback,
    ) -> None:
        self._archive, self._manifest = archive, archive.manifest
        self._is_continued, self._progress = is_continued, progress
        self._covered = covered
        self._confirmed: dict[int, TreeMark] = {}
        self._scanned: set[int] = set()
        self.sources: list[BilingualText] = []  #: the names of the references that agree
        self._copies: list[tuple[int, CopyScan]] = []  #: each with its log
        self._head = self._manifest.build_series_position().head
        self.verdict = AuditVerdict(
            name=name, manifest=archive.manifest, fingerprint=archive.key.fingerprint
        )

    def check_series(self, references: Sequence[Reference]) -> Reference | None:
        """Return the latest earlier file, which a file made with ``--after`` must continue."""
        manifest, after = self._manifest, self._manifest.after
        if after is None:
            return None
        # Positions decide, because the operator could misstate a time.
        earlier = [each for each in references if each.manifest and each.position <= self._head]
        last = max(earlier, key=lambda each: (each.position, each.created_at), default=None)
        if last is None or (previous := last.manifest) is None:
            self.verdict.add("complete", NOT_CHECKED, say("unchained"))
            return None
        end = previous.build_series_position()
        # An earlier start only repeats entries. The period matters if it hides some after it.
        is_same_period = (after.since, after.until) == (end.since, end.until)
        skips_nothing = after.head <= end.start or (after.head <= end.head and is_same_period)
        is_wider = previous.filters and not manifest.filters
        if after.start > end.start or after.cutoff != end.cutoff or not skips_nothing or is_wider:
            raise AxisError("audit.series-broken", source=last.name)
        return last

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
        found = CopyScan(archive, self._head, self._covered)
        root = reference.checkpoint.root if mark.size == size else None
        if reference.copy is not None:
            try:
                root = found.read(reference, reference.copy, mark.size, self._progress)
            except (ValueError, LookupError, TypeError) as error:
                raise AxisError("audit.not-a-reference", source=reference.name) from error
        is_earlier = "" < reference.created_at < self._manifest.created_at
        is_closed = log < max(archive.checkpoints)
        differs = root not in (None, mark.root) or (size > signed and (is_earlier or is_closed))
        if differs and not may_be_lost:
            raise AxisError("audit.history-differs", source=reference.name, log=log)
        if differs or root is None:
            reason = say("lost" if differs else "unlinked", source=source, log=log, size=size)
            self.verdict.add("independent", NO if differs else NOT_CHECKED, reason, is_doubt=True)
            return
        if found.missing and found.missing < self._head:
            raise AxisError("audit.rows-missing", entry="{}/{}".format(*found.missing))
        if mark.size and is_trusted:
            self._confirmed[log] = max(mark, self._confirmed.get(log, mark))
            self.sources += [source] * (source not in self.sources)
        if reference.copy is not None:
            self._copies.append((log, found))
            self._scanned |= {log} if size >= signed else set()

    def conclude(self) -> AuditVerdict:
        """Return the verdict."""
        for _, found in self._copies:
            self._archive.rows.add_purge(found.purged_before)
        for seal in (seal for _, found in self._copies for seal in found.seals):
            self._archive.rows.check_seal(seal)
        self._answer_completeness()
        self._answer_independence()
        add_own_findings(self.verdict, self._archive)
        self.verdict.state = "doubtful" if self.verdict.doubts else self.verdict.state
        return self.verdict

    def _answer_completeness(self) -> None:
        archive, manifest, verdict = self._archive, self._manifest, self.verdict
        copies = [found for _, found in self._copies]
        by_log = dict(sorted(self._copies, key=lambda pair: pair[1].count_entries()))
        late = sum(each.late for each in by_log.values())
        later = sum(each.later for each in by_log.values())
        continued = sum(each.continued for each in by_log.values())
        # An entry can be committed after an export, with an earlier time. The record of the
        # export tells that from a file which was cut short and signed again.
        missing = min(filter(None, (each.missing for each in copies)), default=None)
        if missing and not any(each.has_record for each in copies):
            raise AxisError("audit.rows-missing", entry="{}/{}".format(*missing))
        if manifest.unsigned and not self._is_continued:
            verdict.add("complete", NO, say("unsigned", count=manifest.unsigned), is_doubt=True)
        elif late:
            verdict.add("complete", NO, say("late", count=late), is_doubt=True)
        end = format_local_time(manifest.end)
        if later and manifest.is_bounded:
            verdict.add("complete", NO, say("cut-short", count=later, time=end))
        elif later and not self._is_continued:
            verdict.limits.append(say("later", count=later, time=end))
        start = (manifest.after.start if manifest.after else archive.first or (0, 0))[0]
        unscanned = [
            str(log)
            for log in sorted(archive.checkpoints.keys() - self._scanned)
            if log >= start or (not manifest.after and get_log_year(log) >= int(manifest.since[:4]))
        ]
        has_end = not archive.end_time or any(c.has_end for c in copies)
        if manifest.filters:
            verdict.add("complete", NOT_CHECKED, say("filtered"))
        elif unscanned:
            verdict.add("complete", NOT_CHECKED, say("unscanned", logs=", ".join(unscanned)))
        elif not has_end:
            time = format_local_time(archive.end_time)
            verdict.add("complete", NOT_CHECKED, say("open-end", time=time))
        verdict.is_complete = not verdict.findings["complete"]
        verdict.add(
            "complete", YES, say("continued" if continued else "scanned", time=end, count=continued)
        )

    def _answer_independence(self) -> None:
        archive, verdict = self._archive, self.verdict
        for log in reversed(self._manifest.logs):  # a confirmed first entry confirms the log before
            link = read_link(log.entry)
            if link and self._confirmed.get(log.number, _EMPTY_LOG).size:
                number, mark = link.position[0], archive.marks[link.position]
                self._confirmed[number] = max(mark, self._confirmed.get(number, mark))
        steps = archive.rows.totals["steps"]
        count = verdict.confirmed_rows = sum(mark.rows for mark in self._confirmed.values())
        newer = sum(
            not self.has_confirmed((log, index + 1))
            for log, indexes in archive.supports.items()
            for index in indexes
        )
        sources = translated(lambda lang: ", ".join(s.in_language(lang) for s in self.sources))
        if not self._confirmed:
            if not verdict.findings["independent"]:
                verdict.add("independent", NOT_CHECKED, say("no-reference"))
        elif count < steps or newer:
            verdict.state = "partly-confirmed" if count else "unconfirmed"
            name = "uncovered" if count < steps else "newer-proofs"
            reason = say(name, sources=sources, count=steps - count or newer, steps=steps)
            verdict.add("independent", NOT_CHECKED, reason)
        else:
            verdict.state = "confirmed"
            verdict.add("independent", YES, say("agrees", sources=sources))
