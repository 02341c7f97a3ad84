"""`migrate status app NAME`: everything that the journal knows about one subject."""

from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.commands.report.status.status import Report, SubjectStatus, details_table, fix_blocks


class SubjectPage(NamedTuple):
    report: Report  # its next commands are for this subject
    status: SubjectStatus

    def names(self) -> list[str]:
        return [self.status.subject]

    def document(self) -> dict[str, Any]:
        """The same keys as for all subjects."""
        document = self.report.document()
        lists = {key: [entry for entry in document[key] if entry["subject"] == self.status.subject] for key in ("phases", "apps", "others")}
        return {**document, **lists, "headline": self._headline()}

    def blocks(self, *, wide: bool) -> list[Block]:
        report, status = self.report, self.status
        out: list[Block] = [Line(report.head)]
        out += [Line(sentence) for sentence in (words.world(report.world), words.untrusted(report.untrusted)) if sentence]
        out += [Line(self._headline(), strong=True), Line()]
        out.append(details_table(status.name, self._details()))
        if status.fixes:
            out += [Line(), Line("To fix it:"), *fix_blocks(status.fixes)]
        return [*out, *report.next_blocks()]

    def _headline(self) -> str:
        status = self.status
        if status.down_since is not None:
            now = self.report.now or status.down_since
            return f"{status.subject} {words.down_since(status.down_since, now, self.report.tz, status.down_seconds, status.budget)}."
        served = f", served by {status.serves}{'' if status.confirmed else ' (not confirmed)'}" if status.serves else ""
        return f"{status.subject} is {status.state}{served}."

    def _details(self) -> list[tuple[str, str]]:
        """What every subject has, then the facts about the data of an app."""
        status, report = self.status, self.report
        since = f"{status.state} since {words.clock(status.since, report.now or status.since, report.tz)}" if status.since else status.state
        known = {topic for topic, _ in status.facts}
        details = [
            ("state", since),
            ("now", status.note),
            ("downtime", "" if "downtime" in known else status.down),
            ("rollback", "" if "rollback" in known else status.back),
            ("plan", ", ".join(text for text in (status.method and f"method {status.method}", status.phase and f"phase {status.phase}") if text)),
        ]
        warnings = (("warning", warning.text) for warning in report.warnings)
        return [*((topic, text) for topic, text in details if text), *status.facts, *warnings]
