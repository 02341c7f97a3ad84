"""`migrate inventory`: where each object of K3s belongs, and what is blocked."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Column, Command, Line, Table
from portkey_migrate.core.model.kind_names import kind_name
from portkey_migrate.core.text import count

#: The sections after those of the apps.
_SECTIONS = {"shared": "Shared", "platform": "Platform", "left-behind": "Left behind", "unassigned": "Unassigned"}
#: The keys of volumes without a claim, as the screen calls them.
_FOLDERS = {"hostPath": "hostPath", "nfs": "NFS", "smb": "SMB"}
_FATES = {
    "moves": "moved with an app",
    "copied": "copied with the platform",
    "recreated": "created again by a controller",
    "replaced": "replaced by Talos' own",
    "stays": "left on K3s for a reason",
    "": "without a fate",
}
_ROLES = ("workload", "claim", "route", "")
_COLUMNS = (Column(""), Column(""), Column("", folds=True, below=True))
Row = tuple[str, str, str]


class InventoryPage(NamedTuple):
    """`migrate inventory`: where each object of K3s belongs, and what blocks each app.

    `content`: see `commands/session/inventory.py`.
    """

    content: Mapping[str, Any]

    def names(self) -> list[str]:
        return [f"app/{app['name']}" for app in self.content["apps"]]

    def document(self) -> dict[str, Any]:
        return {"kind": "Inventory", **self.content}

    def blocks(self, *, wide: bool) -> list[Block]:
        rows = self._rows(wide=wide)
        out: list[Block] = []
        for app in self.content["apps"]:
            mark = "✖ " if app["blockedBy"] else "! " if app["undecided"] else "✔ "
            out.append(Line(f"app {app['name']} ({app['method']})", prefix=mark, strong=True))
            if app["undecided"]:
                out.append(Line(f"not checked, and shown with the first choice for: {', '.join(app['undecided'])}", prefix="  ", indent=4))
            out += [Line(f"{blocker['check']}: {blocker['message']}", prefix="  ", indent=4) for blocker in app["blockedBy"]]
            out += [*_table(rows["app", app["name"]]), Line()]
        for assignment, title in _SECTIONS.items():
            out += [Line(title, strong=True), *_table(rows[assignment, ""]), Line()] if rows[assignment, ""] else []
        return [*out, *self._summary(wide=wide)]

    def _rows(self, *, wide: bool) -> Mapping[tuple[str, str], list[Row]]:
        """The rows of each section. Without `wide`: workloads, claims and routes, and everything that does not move."""
        notes: dict[str, dict[str, None]] = defaultdict(dict)
        for host in self.content["hosts"]:
            notes[host["route"]][host["host"]] = None
        for volume in self.content["volumes"]:
            notes[f"PersistentVolumeClaim/{volume.get('claim')}"][volume["way"]] = None
        rows: dict[tuple[str, str], list[Row]] = defaultdict(list)
        for found in sorted(self.content["objects"], key=lambda found: _ROLES.index(found.get("role", ""))):
            assignment, apps = found["assignment"], found["apps"]
            if wide or "role" in found or (assignment in ("left-behind", "unassigned") and "owner" not in found):
                known = notes.get(f"{kind_name(found['group'], found['kind'])}/{found['namespace']}/{found['name']}", {})
                stays = found.get("role") == "claim" and not apps  # a way says how a volume moves
                note = [", ".join(() if stays else known), found.get("product"), f"for {', '.join(apps)}" if assignment == "shared" else ""]
                note.append(_fate(found) if wide or assignment == "platform" else "")
                kind = "PVC" if found["kind"] == "PersistentVolumeClaim" and apps else found["kind"]
                row = (kind, f"{found['namespace']}/{found['name']}".lstrip("/"), "; ".join(filter(None, note)))
                rows[assignment, apps[0] if assignment == "app" else ""].append(row)
        for volume in self.content["volumes"]:
            for key in _FOLDERS.keys() & volume.keys():
                for app in volume["apps"]:
                    rows["app", app].append((_FOLDERS[key], volume[key], volume["way"]))
            if "hostPath" in volume and not volume["apps"]:  # unlike a share, it ends with its machine
                rows["left-behind" if volume["way"] == "left-behind" else "unassigned", ""].append(("hostPath", volume["hostPath"], ""))
        return rows

    def _summary(self, *, wide: bool) -> Iterator[Block]:
        objects, apps = self.content["objects"], self.content["apps"]
        counts = Counter(found["assignment"] for found in objects)
        parts = [f"{counts['app']} in {count(len(apps), 'app')}"]
        parts += (f"{counts[name]} {title.lower()}" for name, title in _SECTIONS.items() if counts[name])
        yield Line(f"K3s has {count(len(objects), 'object')}: {', '.join(parts)}.{'' if wide else ' `-o wide` lists all of them.'}")
        fates = Counter(found.get("fate", "") for found in objects)
        yield Line(f"With this plan: {', '.join(f'{fates[fate]} {words}' for fate, words in _FATES.items() if fates[fate])}.")
        for kind, reason in self.content["unread"].items():
            yield Line(f"The objects of kind {kind} are unknown: {reason}", prefix="! ")
        if blocked := [app["name"] for app in apps if app["blockedBy"]]:
            yield Line(f"Blocked: {', '.join(blocked)}.", prefix="✖ ")
        if open_ := Counter(found["role"] for found in objects if found["assignment"] == "unassigned" and "role" in found):
            what = ", ".join(count(open_[role], "PVC" if role == "claim" else role) for role in _ROLES if open_[role])
            yield Line(f"Unassigned: {what}. To decommission K3s, first name each in an app's `select` or in `leave-behind`.", prefix="! ")
        if undecided := self.content["undecided"]:
            yield Command("migrate preflight", f"lists {count(len(undecided), 'value')} for you to decide")
        else:
            yield Command("migrate preflight", "runs all checks; changes nothing")


def _table(rows: list[Row]) -> list[Block]:
    return [Table(_COLUMNS, tuple(rows))] if rows else []


def _fate(found: Mapping[str, Any]) -> str:
    """The section of an app says that its objects move."""
    fate = found.get("fate", "no fate")
    return "" if fate == "moves" else f"{fate}: {found['reason']}" if "reason" in found else fate
