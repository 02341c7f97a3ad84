"""Tells a computer that is switched off, such as a NAS, from a route to it that fails only on Talos."""

from http import HTTPStatus

from portkey_migrate.core.model.answers import CLOSED, Answer


def is_silent(answer: Answer) -> bool:
    """Whether the computer behind a route or a port has given no answer."""
    return answer.connection == CLOSED if answer.connection else answer.is_failure


def may_be_switched_off(answer: Answer, on_k3s: Answer) -> bool:
    """Whether a failure can be that of the computer. An ingress controller answers 503 if its own cluster has no endpoint for the Service."""
    if answer.connection:
        return answer.connection == CLOSED
    if answer.status == HTTPStatus.SERVICE_UNAVAILABLE:
        return on_k3s.status == answer.status
    return answer.is_failure and "refused" not in answer.error.lower()
