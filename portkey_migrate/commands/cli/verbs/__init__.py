"""One file for each verb, with a function `command`. It is imported only when the verb is used.

A new verb needs its file and a line in `PURPOSES`. The summaries are here, so that `migrate --help` imports no verb.
"""

#: Heading → verb → summary, in the order in which an operator needs them. A summary fits on one line of the help.
PURPOSES: dict[str, dict[str, str]] = {
    "Prepare": {
        "init": "Reads your clusters and writes a plan for you to review.",
        "lint": "Checks the plan in phases/ for faults and warnings.",
        "inventory": "Shows where each K3s object belongs, and what is blocked.",
        "doctor": "Checks this computer and its access to the clusters.",
        "roles": "Prints the permissions that this plan needs.",
        "pin": "Shows or replaces the two clusters of this migration.",
    },
    "Look before a move": {
        "status": "Shows where each app is, and the next command.",
        "plan": "Shows the steps of a move, each with its undo.",
        "preflight": "Runs every check of the next move. Changes nothing.",
        "try": "Starts a prepared app on Talos for a test, without a downtime.",
        "graph": "Draws the states of a subject as a Mermaid diagram.",
    },
    "Move": {
        "advance": "Continues the plan, or moves one subject to its next gate.",
        "rollback": "Rolls back an app, node, task or phase, or all.",
        "refresh": "Brings relays up to date with nodes, ports and policies.",
        "adopt": "Records that you have moved an app by hand.",
        "forget": "Drops an app that was deleted.",
        "git": "Writes the Talos directory for Flux or Argo CD, to commit.",
        "talos": "Writes each node's machine configuration to files.",
        "finish": "Ends the migration, and removes everything temporary.",
    },
    "Keep people informed": {
        "report": "Prints the status as a page for the team.",
        "serve": "Serves that page to browsers and phones, always up to date.",
        "announce": "Prints what users should know before the next window.",
        "guard": "Checks moved apps from cron, and reports new findings once.",
    },
    "Investigate and recover": {
        "history": "Lists every move with its time, operator and result.",
        "resolve": "Records the result of a step that `migrate` cannot check.",
        "state": "Copies the journal off this computer, or restores it.",
        "trust": "Accepts a journal that was not written on this computer.",
        "unpatch": "Rebuilds a file from the blocks that a rollback has kept.",
    },
    "Practise": {
        "rehearse": "Runs the plan in the lab, with faults and crashes.",
        "lab": "Starts simulated clusters on which every command works.",
    },
}
VERBS = {verb: summary for verbs in PURPOSES.values() for verb, summary in verbs.items()}
