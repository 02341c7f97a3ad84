"""Builds the commands of kubectl and similar programs, always for one cluster.

Both clusters have objects of the same names, so a command that follows the current context can change the wrong one.
`argocd` is missing on purpose: it follows its own login (facts/argo-cd#the-cluster-of-the-cli).
"""

import re
from dataclasses import dataclass

from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.kube import kube_of
lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.systems.kube.api import Kube


@dataclass(frozen=True)
class Client:
    """A program that finds its cluster in a kubeconfig."""

    program: str
    context_option: str = "--context"

    def words(self, context: Context, side: str, namespace: str, *arguments: str) -> list[str]:
        """The words of a command. `namespace` is "" for a command that needs none."""
        return self.words_for(kube_of(context, side), namespace, *arguments)

    def words_for(self, cluster: Kube, namespace: str, *arguments: str) -> list[str]:
        *front, _, name = cluster.kubectl()
        front[front.index("kubectl")] = self.program
        within = ["-n", namespace] if namespace else []
        return [*front, self.context_option, name, *within, *arguments]

    def line(self, context: Context, side: str, namespace: str, *arguments: str) -> str:
        """A command for the operator to copy, with each word quoted."""
        return shell_line(self.words(context, side, namespace, *arguments))

    def is_missing(self, output: str) -> bool:
        """Whether the output of a failed command says that this computer lacks the program. `env` starts it if there are several kubeconfigs."""
        return bool(re.search(rf"\b{self.program}\W?: (not found|No such file)", output))


KUBECTL = Client("kubectl")
FLUX_CLI = Client("flux")
HELM_CLI = Client("helm", "--kube-context")
VELERO_CLI = Client("velero", "--kubecontext")
