# yaml-language-server: $schema=../docs/plan.schema.json
# Useful to someone who never migrates: it says what is wrong with their backups. Nothing moves before it is closed.
goal: What has to be committed is live, every VM has a snapshot, and somebody said yes

do:
  # Each looks once whether something is live, changes nothing, and prints the lines to commit where it is not.
  - - { task: source-tolerates-a-hold, seen: applicationsets-tolerate-a-hold } # else self-heal starts what was stopped, within a second
    - { task: source-renders-retain, seen: retain-is-rendered } # else restic keeps one snapshot, not seven days
    - { task: source-stands-still, seen: source-is-frozen } # else a commit for Talos reaches K3s, with prune
    - { task: target-waits-for-us, seen: target-follows-an-allow-list } # else all 42 applications start at once
    - { task: target-backs-up-elsewhere, seen: target-repository-is-its-own } # else its first backup drops the source's last
    - { task: claims-outlive-their-apps, seen: claims-are-never-pruned } # else a deleted application takes its volume along
    - { task: images-are-pinned, seen: images-are-by-digest } # else the target may start another version and change the data
  - task: people-know
    ask: "Do the people who use these apps know that they move, and which evenings are planned?"
  - task: vm-snapshots # of every VM that exists, before the first move
