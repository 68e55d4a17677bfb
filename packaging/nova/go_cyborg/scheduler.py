"""The part for nova-scheduler: after a lost claim of accelerators, it tries what the same host has left.

Nova claims only Placement's first candidate on each host, so simultaneous requests and the servers of a multi-create
all choose the same card. Its claim loop has no extension point, so this module wraps two functions that the loop calls.

[filter_scheduler]
available_filters = nova.scheduler.filters.all_filters
available_filters = nova.virt.go_cyborg.scheduler.enable
"""

from __future__ import annotations

import copy
import functools
import inspect
import os
import random
from collections.abc import Callable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from nova.accelerator import cyborg
from nova.scheduler import manager, utils
from nova.scheduler.client import report
from oslo_log import log

from .requirements import Requirement, check_nova

LOG = log.getLogger(__name__)

MAX_RETRIES = 16
"""How often Placement is asked again, for one server and one host."""

_MANAGER = "nova.scheduler.manager:SchedulerManager"

REQUIREMENTS = (
    Requirement(
        f"{_MANAGER}._schedule", uses=("_get_sorted_hosts", "allocation_candidates", "utils", "claim_resources")
    ),
    Requirement(f"{_MANAGER}._get_sorted_hosts", uses=("host_manager",)),
    Requirement("nova.scheduler.utils:claim_resources", parameters=("ctx", "client", "spec_obj", "alloc_req")),
    Requirement("nova.scheduler.utils:resources_from_request_spec", parameters=("enable_pinning_translate",)),
    Requirement("nova.scheduler.utils:ResourceRequest.get_request_group"),
    Requirement("nova.scheduler.utils:ResourceRequest.__init__", uses=("cpu_pinning_requested",)),
    Requirement("nova.scheduler.host_manager:HostManager.get_filtered_hosts"),
    Requirement("nova.scheduler.client.report:SchedulerReportClient.get_allocation_candidates"),
    Requirement(f"{_MANAGER}.placement_client.fget", uses=("report_client_singleton",)),
    Requirement("nova.scheduler.client.report:report_client_singleton", uses=("PLACEMENTCLIENT",)),
    Requirement("nova.accelerator.cyborg:get_device_profile_group_requester_id", parameters=("dp_group_id", "owner")),
)

Candidate = dict[str, Any]
"""An allocation request of Placement, with the keys allocations and mappings."""


@dataclass(frozen=True)
class _Ranking:
    """The hosts on which Nova is about to claim one server."""

    host_manager: Any
    hosts: Sequence[Any]

    def find_host(self, candidate: Candidate) -> Any:
        """Return the host whose list holds that very object, or None."""
        for host in self.hosts:
            if any(other is candidate for other in host.allocation_candidates):
                return host
        return None


# Nova passes neither the host nor the filters to claim_resources.
_ranking: ContextVar[_Ranking] = ContextVar("ranking")


def enable() -> Sequence[type]:  # Nova accepts only a plain function, so the cache is on another one
    """Install the wrappers. Nova calls this function for a list of filters, and gets none."""
    _install_wrappers()
    return ()


@functools.cache  # Nova may load its filters more than once
def _install_wrappers() -> None:
    check_nova(REQUIREMENTS, "[filter_scheduler] available_filters")
    manager.SchedulerManager._get_sorted_hosts = _wrap_ranking(manager.SchedulerManager._get_sorted_hosts)
    utils.claim_resources = _wrap_claim(utils.claim_resources)
    os.register_at_fork(after_in_child=_forget_placement_client)
    LOG.info("go-cyborg add-on is enabled in nova-scheduler")


def _forget_placement_client() -> None:
    """Make a new worker create a client of its own.

    Nova connects to Placement before it forks its workers. Until Placement closes that connection, they all share it,
    and one worker can read the answer to another's claim.
    """
    report.PLACEMENTCLIENT = None


def _wrap_ranking(rank_hosts: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(rank_hosts)
    def wrapper(scheduler: Any, *args: Any, **kwargs: Any) -> Any:
        hosts = rank_hosts(scheduler, *args, **kwargs)
        _ranking.set(_Ranking(scheduler.host_manager, hosts))
        return hosts

    return wrapper


def _wrap_claim(claim_resources: Callable[..., Any]) -> Callable[..., Any]:
    signature = inspect.signature(claim_resources)

    @functools.wraps(claim_resources)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        arguments = signature.bind(*args, **kwargs).arguments
        if not _has_accelerators(arguments["spec_obj"]):
            return claim_resources(*args, **kwargs)

        def claim(candidate: Candidate) -> Any:
            return claim_resources(**{**arguments, "alloc_req": candidate})

        first = arguments["alloc_req"]
        ranking = _ranking.get()
        host = ranking.find_host(first)
        if host is None:
            LOG.warning("go-cyborg add-on cannot find the host of a claim, so the claim is not retried")
            return claim(first)
        search = _HostSearch(arguments["ctx"], arguments["client"], arguments["spec_obj"], ranking.host_manager, host)
        return search.claim_any(first, claim)

    return wrapper


def _has_accelerators(spec: Any) -> bool:
    groups = spec.requested_resources if "requested_resources" in spec else None
    prefix = cyborg.get_device_profile_group_requester_id(dp_group_id="", owner=None)
    return any((group.requester_id or "").startswith(prefix) for group in groups or ())


@dataclass(frozen=True)
class _HostSearch:
    """The search for free accelerators for one server on one host."""

    context: Any
    placement: Any
    spec: Any
    host_manager: Any
    host: Any

    def claim_any(self, first: Candidate, claim: Callable[[Candidate], Any]) -> bool:
        """Claim Nova's candidate or another one, and report success. Afterwards, first is the claimed candidate."""
        # Nova keeps the object first as this server's allocation, and would offer the same object to the next server
        # of a multi-create. The host gets a copy, so that the next server cannot change this one's allocation.
        self.host.allocation_candidates = [
            copy.deepcopy(first) if candidate is first else candidate for candidate in self.host.allocation_candidates
        ]
        candidate = first
        result = claim(candidate)
        for _ in range(MAX_RETRIES):
            # Only False is a refusal. After None, which is a lost connection, Placement may have stored the claim.
            if result is not False:
                break
            candidates = self._filter_candidates(self._fetch_candidates(first))
            if not candidates:
                return False
            LOG.info("Lost a claim of accelerators on %s; trying another candidate", self.host.host)
            candidate = random.choice(candidates)  # simultaneous requests get the same list
            result = claim(candidate)
        if result is False:
            LOG.warning("Lost %d claims of accelerators on %s; giving the host up", MAX_RETRIES + 1, self.host.host)
        if result:
            # Nova binds the providers in the mappings of its own object.
            first.update(candidate)
        return bool(result)

    def _fetch_candidates(self, lost: Candidate) -> list[Candidate]:
        request = self._build_request(use_pcpus=True)
        # For pinned CPUs, Nova also accepts a host that reports only VCPU.
        has_pcpus = any("PCPU" in allocation["resources"] for allocation in lost["allocations"].values())
        if request.cpu_pinning_requested and not has_pcpus:
            request = self._build_request(use_pcpus=False)
        request.get_request_group(None).in_tree = self.host.uuid
        # Nova's client logs a failure, and then returns None in place of the answer or of its parts.
        answer = self.placement.get_allocation_candidates(self.context, request)
        return list(answer[0] or ()) if answer else []

    def _build_request(self, use_pcpus: bool) -> Any:
        return utils.resources_from_request_spec(
            self.context, self.spec, self.host_manager, enable_pinning_translate=use_pcpus
        )

    def _filter_candidates(self, candidates: list[Candidate]) -> list[Candidate]:
        """Return the candidates that Nova's filters accept, such as those for NUMA and its own PCI devices."""
        if not candidates:
            return []
        previous = self.host.allocation_candidates
        self.host.allocation_candidates = candidates
        try:
            is_accepted = bool(self.host_manager.get_filtered_hosts([self.host], self.spec))
            return list(self.host.allocation_candidates) if is_accepted else []
        finally:
            self.host.allocation_candidates = previous
