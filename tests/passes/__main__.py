"""`make proved`: how many tests of each long suite have passed on the present code, or since the commit in SKIP_PASSED.

With the names of suites as arguments, it lists their other tests.
"""

import os
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from tests.passes.plugin import name_of
from tests.passes.record import REPOSITORY, id_of, present_tree, read, trees_since

#: The arguments with which pytest finds the tests of each suite.
SUITES = {
    "slow": ("-p", "tests.slow", "--part=slow"),
    "moves": ("tests/long/moves",),
    "rehearsals": ("tests/long/rehearsals",),
    "migration": ("tests/long/migration",),
    "crash": ("tests/long/crash",),
    "mutation": ("tests/long/mutation",),
    "volumes": ("tests/long/large_volume",),
    "clusters": ("tests/e2e/areas",),
    "clusters/kube-proxy": ("tests/e2e/areas/trials/test_trials.py", "-k", "policies_have_no_effect"),
    "conformance": ("tests/servers/conformance",),
    "services": ("tests/servers/browser", "tests/servers/services"),
}


def names_in(suite):
    variables = {"SAMPLE": "", "SKIP_PASSED": "", "RELEASE": "1"}
    command = [sys.executable, "-m", "pytest", "--collect-only", "--quiet", "-p", "no:randomly", *SUITES[suite]]
    listed = subprocess.run(command, cwd=REPOSITORY, env=os.environ | variables, capture_output=True, text=True, check=False)
    if listed.returncode:
        sys.exit(f"The tests of the suite {suite} cannot be listed:\n{listed.stdout[-2000:]}{listed.stderr[-2000:]}")
    lines = listed.stdout.partition("\n\n")[0].splitlines()
    return [*map(name_of, lines)]


def row(suite, names, passes, commits):
    """`commits`: by the trees that count."""
    counted = [last for last in (passes.get(id_of(name)) for name in names) if last is not None and last.tree in commits]
    by_commit = Counter(commits[last.tree] for last in counted)
    where = ", ".join(f"{number} on {commit}" for commit, number in by_commit.most_common())
    return f"{suite:<19} {len(names):5} {len(counted):6} {sum(last.seconds for last in counted) / 60:7.0f}  {where}".rstrip()


def main(named):
    if unknown := set(named) - SUITES.keys():
        sys.exit(f"There is no suite {unknown.pop()}. These exist: {', '.join(SUITES)}")
    since = os.environ.get("SKIP_PASSED") or "HEAD"
    commits = trees_since(since) if since != "HEAD" or present_tree() else {}
    print(f"{'suite':<19} tests passed minutes  commits")  # noqa: T201 - the output of this command
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for suite, names in zip(named or SUITES, pool.map(names_in, named or SUITES), strict=True):
            passes = read(suite)
            left = (name for name in names if named and (id_of(name) not in passes or passes[id_of(name)].tree not in commits))
            print(row(suite, names, passes, commits), *left, sep="\n  ", flush=True)  # noqa: T201 - the output of this command


if __name__ == "__main__":
    main(sys.argv[1:])
