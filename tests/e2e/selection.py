"""Decides which tests on clusters a run has, and in which order."""

#: No sample has these files, because each takes longer than a sample may, or needs the virtual machine or idle processors.
#: They run before a release.
FOR_RELEASES = (
    "test_argocd_home.py",
    "test_full_machines.py",
    "test_rebuild.py",
    "test_starts.py",
    "test_talos_vm.py",
    "test_three_machines.py",
    "test_waiting.py",
)
#: A sample has one test of these files, which take a whole home or several apps through a migration.
LONG = (
    "test_access.py",
    "test_all_at_once.py",
    "test_broken_apps.py",
    "test_calls.py",
    "test_data_disks.py",
    "test_day_before.py",
    "test_evening_of_a_board.py",
    "test_evening_trials.py",
    "test_evening_with_dns.py",
    "test_flux_home.py",
    "test_real_apps.py",
    "test_refresh.py",
    "test_rolling.py",
    "test_routes.py",
    "test_tutorial.py",
    "test_vault.py",
)
#: These tests of other files count as long too, because each takes nine minutes or more.
LONG_TESTS = (
    "test_cloudnative_pg_moves_and_comes_back_by_replication",
    "test_each_refused_app_moves_after_its_remedy",
    "test_migration_with_a_rollback_fails_no_request_and_admits_no_outsider",
    "test_rollback_empties_k3s_only_while_talos_has_the_database",
    "test_trial_reaches_nobody_and_leaves_nothing_after_a_kill_at_any_step",
)
#: The tests of these files start no cluster, and most take seconds.
SHORT = (
    "test_boards.py",
    "test_database_scripts.py",
    "test_dhcp_server.py",
    "test_failed_installation.py",
    "test_first_guide.py",
    "test_host_settings.py",
    "test_k3s_host.py",
    "test_reachability.py",
    "test_talos_configuration.py",
    "test_talos_installation.py",
)
SAMPLE_SIZES = {"long": 1, "usual": 2, "short": 12}
#: Each sample starts Cilium, and so has this test.
CONFINEMENT = "test_cilium_replaces_kube_proxy_and_leaves_the_computer_as_it_was"


def _length(item):
    if item.path.name in FOR_RELEASES:
        return "too long"
    if item.path.name in LONG or item.name in LONG_TESTS:
        return "long"
    if item.path.name in SHORT or "site" not in item.fixturenames:
        return "short"
    return "usual"


def _unit(item):
    """The tests of a journey share one migration, so a sample takes all of them or none."""
    return item.path.name if "journey" in item.fixturenames else item.nodeid


def sampled(items, sample):
    if sample.is_complete:
        return items
    chosen = set()
    for length, count in SAMPLE_SIZES.items():
        units = sorted({_unit(item) for item in items if _length(item) == length})
        chosen.update(sample.choose(units, count, length))
    return [item for item in items if _unit(item) in chosen or item.name == CONFINEMENT]


def ordered(items):
    """The shared clusters use the processors from their start to the end of the run, so the files that do without them come first.

    Within both parts the long files come first, so that several networks end at about the same time.
    """
    on_shared_clusters = {item.path for item in items if "clusters" in item.fixturenames}
    return sorted(items, key=lambda item: (item.path in on_shared_clusters, item.path.name not in (*FOR_RELEASES, *LONG)))
