"""What `migrate` finds on a real machine after an installation, and a corrected configuration on real Talos."""

from dataclasses import replace

from portkey_migrate.core.model import Change, MachineSettings
from portkey_migrate.machines.talos.corrections import CorrectConfig, correction_of
from portkey_migrate.machines.talos.running_system import Running, running_on
from portkey_migrate.machines.talos.steps import MakeSecrets
from portkey_migrate.moves.rollback.k3s_disks import look_at_k3s_disk
from tests.e2e.conversion import Conversion
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for


def test_each_system_is_recognised_and_a_correction_erases_nothing(k3s_host, talos, tmp_path):
    patch = tmp_path / "labels.yaml"
    patch.write_text("machine: {nodeLabels: {room: shed}}")
    move = Conversion(k3s_host, talos, tmp_path, machine=MachineSettings(nameserver="192.168.1.111", patches=(patch.name,)))
    context = move.context
    assert running_on(context, context.node) is Running.OLD_SYSTEM
    assert look_at_k3s_disk(context, context.node).passes

    move.start_iso()
    wait_for("maintenance", lambda: running_on(context, context.node) is Running.MAINTENANCE)
    assert look_at_k3s_disk(context, context.node).verdict == "not-yet"

    move.send(MakeSecrets())
    context.changes = {move.step.name: Change(move.step.ref(context), {}, {}, move.step.sent_only(context))}
    move.send(move.step)
    wait_for("Talos on its disk", move.runs_from_its_disk)
    assert running_on(context, context.node) is Running.TALOS
    patch.write_text(f"# a comment changes nothing\n{patch.read_text()}")
    assert correction_of(context, context.node) is None

    patch.write_text("machine: {nodeLabels: {room: attic}}")
    context.node = replace(context.node, machine=replace(context.node.machine, nameserver="192.168.1.1"))
    assert correction_of(context, context.node).changes == ["nameserver 192.168.1.1 instead of 192.168.1.111", "changed patches"]
    step = CorrectConfig(context.node.name)
    seen = step.observe(step.ref(context), context.refresh(), attempted=False)
    context.changes = {step.name: step.first_change(seen, context)}
    for _ in range(2):  # as after a lost reply
        context.systems["talos"].send(context.changes[step.name], seen, "2.3#1")
    resolvers = context.systems["talos"].command(talos.machine.address, ["get", "resolvers", "--output", "json"])
    wait_for("the corrected name server", lambda: '"192.168.1.1"' in run(*resolvers))
    wait_for("the stored configuration", lambda: talos.documents()[0]["machine"]["nodeLabels"]["room"] == "attic")
    assert (talos.starts, correction_of(context, context.node)) == (1, None)
