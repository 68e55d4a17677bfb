"""Makes Nova's client for Cyborg list ARQs at the microversion that shows managed mode."""

from __future__ import annotations

import functools
from collections.abc import Callable
from http import HTTPStatus
from typing import Any

from nova.accelerator import cyborg
from oslo_log import log

from .requirements import Requirement

LOG = log.getLogger(__name__)

MICROVERSION = "2.4"

REQUIREMENTS = (
    Requirement("nova.accelerator.cyborg:_CyborgClient.get_arqs_for_instance", uses=("_call_cyborg",)),
    Requirement("nova.compute.manager:ComputeManager._get_accel_info", uses=("get_arqs_for_instance",)),
    Requirement("nova.compute.manager:ComputeManager._get_bound_arq_resources", uses=("get_arqs_for_instance",)),
)


@functools.cache  # a second call must not wrap the method again
def install() -> None:
    """Change how this process lists the ARQs of a server. The client's other requests stay as they are."""
    list_arqs = cyborg._CyborgClient.get_arqs_for_instance

    @functools.wraps(list_arqs)
    def wrapper(client: Any, *args: Any, **kwargs: Any) -> Any:
        # Nova creates a client for each operation, so no other thread uses this one. Its HTTP adapter is left alone:
        # Nova 34 connects when the adapter is first read, and handles a failure only within _call_cyborg.
        client._call_cyborg = functools.partial(_call_at_microversion, client._call_cyborg)
        try:
            return list_arqs(client, *args, **kwargs)
        finally:
            del client._call_cyborg

    cyborg._CyborgClient.get_arqs_for_instance = wrapper


def _call_at_microversion(call: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    headers = {**options.get("headers", {}), "OpenStack-API-Version": f"accelerator {MICROVERSION}"}
    response, error = call(*args, **{**options, "headers": headers})
    is_refused = response is not None and response.status_code == HTTPStatus.NOT_ACCEPTABLE
    if not is_refused:
        return response, error
    # The refusal is not remembered, so that nova-compute needs no restart when the API is replaced.
    LOG.info("Cyborg's API lacks microversion %s, so all PCI devices are attached in managed mode", MICROVERSION)
    return call(*args, **options)
