"""Process certificate policies (RFC 5280 §6.1.2 to §6.1.5) with a limited policy tree."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from axis.trust.links import ANY_POLICY, PathCertificate

#: Larger trees are refused, because their size can grow exponentially with the path length.
MAX_POLICY_NODES: Final = 500


@dataclass(frozen=True, slots=True, kw_only=True)
class PathRules:
    """Options for certificate path validation (RFC 5280 §6.1.1)."""

    policies: frozenset[str] = frozenset({ANY_POLICY})
    explicit_policy: bool = False
    any_policy_inhibited: bool = False
    mapping_inhibited: bool = False
    for_documents: bool = True  #: the end-entity certificate must be allowed to sign documents
    check_revocation: bool = True  #: if False, a revoked certificate has a valid path too
    #: also accept OCSP responses issued after the validation time
    accept_later_responses: bool = False


class PolicyTreeTooLargeError(ValueError):
    """The policy tree of a path exceeds the size limit."""


class _PolicyNode:
    __slots__ = ("children", "expected", "parent", "policy")

    def __init__(self, policy: str, expected: frozenset[str], parent: _PolicyNode | None) -> None:
        self.policy = policy
        self.expected = expected
        self.parent = parent
        self.children: list[_PolicyNode] = []
        if parent is not None:
            parent.children.append(self)


class PolicyState:
    """The certificate policy state during path validation (RFC 5280 §6.1.2)."""

    def __init__(
        self,
        length: int,
        *,
        explicit: bool = False,
        any_inhibited: bool = False,
        mapping_inhibited: bool = False,
    ) -> None:
        self._length = length
        self._root: _PolicyNode | None = _PolicyNode(ANY_POLICY, frozenset({ANY_POLICY}), None)
        self._explicit = 0 if explicit else length + 1
        self._any = 0 if any_inhibited else length + 1
        self._mapping = 0 if mapping_inhibited else length + 1

    def process(self, link: PathCertificate, depth: int) -> bool:
        """Process the policies of one certificate in the path.

        ``depth`` starts at 1. The result is False if no policy is valid.
        """
        if not link.policies:
            self._root = None
        if self._root is not None:
            self._add_policy_nodes(link, depth)
        return self._explicit > 0 or self._root is not None

    def prepare(self, link: PathCertificate, depth: int) -> bool:
        """Prepare the policy state for the next certificate (RFC 5280 §6.1.4).

        The result is False if the certificate maps anyPolicy.
        """
        if any(ANY_POLICY in pair for pair in link.mappings):
            return False
        if link.mappings and self._root is not None:
            self._apply_mappings(link, depth)
        if not link.is_self_issued:
            self._explicit = max(0, self._explicit - 1)
            self._mapping = max(0, self._mapping - 1)
            self._any = max(0, self._any - 1)
        if link.require_explicit is not None:
            self._explicit = min(self._explicit, link.require_explicit)
        if link.inhibit_mapping is not None:
            self._mapping = min(self._mapping, link.inhibit_mapping)
        if link.inhibit_any is not None:
            self._any = min(self._any, link.inhibit_any)
        return True

    def finish(self, link: PathCertificate, wanted: frozenset[str]) -> bool:
        """Complete policy processing for the last certificate (RFC 5280 §6.1.5).

        The result is False if none of the acceptable policies is valid.
        """
        self._explicit = max(0, self._explicit - 1)
        if link.require_explicit == 0:
            self._explicit = 0
        return self._explicit > 0 or self._has_wanted_policy(wanted)

    def _add_policy_nodes(self, link: PathCertificate, depth: int) -> None:
        above = list(self._iter_level(depth - 1))
        for policy in sorted(link.policies - {ANY_POLICY}):
            matching = [node for node in above if policy in node.expected]
            if not matching:
                matching = [node for node in above if node.policy == ANY_POLICY]
            for node in matching:
                _PolicyNode(policy, frozenset({policy}), node)
        last = depth == self._length
        if ANY_POLICY in link.policies and (self._any > 0 or (not last and link.is_self_issued)):
            for node in above:
                present = {child.policy for child in node.children}
                for policy in sorted(node.expected - present):
                    _PolicyNode(policy, frozenset({policy}), node)
        self._prune(depth - 1)

    def _apply_mappings(self, link: PathCertificate, depth: int) -> None:
        targets: dict[str, set[str]] = {}
        for source, target in link.mappings:
            targets.setdefault(source, set()).add(target)
        for source, mapped in sorted(targets.items()):
            nodes = [node for node in self._iter_level(depth) if node.policy == source]
            if self._mapping > 0:
                for node in nodes:
                    node.expected = frozenset(mapped)
                if not nodes:
                    for node in list(self._iter_level(depth)):
                        if node.policy == ANY_POLICY and node.parent is not None:
                            _PolicyNode(source, frozenset(mapped), node.parent)
            else:
                for node in nodes:
                    if node.parent is not None:
                        node.parent.children.remove(node)
        if self._mapping == 0:
            self._prune(depth - 1)

    def _prune(self, depth: int) -> None:
        """Remove childless inner nodes from the policy tree, working bottom-up."""
        for level in range(depth, 0, -1):
            for node in list(self._iter_level(level)):
                if not node.children and node.parent is not None:
                    node.parent.children.remove(node)
        if self._root is not None and not self._root.children and self._length > 0:
            self._root = None

    def _has_wanted_policy(self, wanted: frozenset[str]) -> bool:
        """Return whether the policy tree contains an acceptable policy (RFC 5280 §6.1.5 g)."""
        if self._root is None:
            return False
        if ANY_POLICY in wanted:
            return True
        # The valid policy node set: the nodes whose parent is anyPolicy, down to the last level.
        for depth in range(1, self._length + 1):
            for node in self._iter_level(depth):
                if node.parent is not None and node.parent.policy == ANY_POLICY:
                    if node.policy in wanted:
                        return True
                    if node.policy == ANY_POLICY and depth == self._length:
                        return True
        return False

    def _iter_level(self, depth: int) -> Iterator[_PolicyNode]:
        nodes = [self._root] if self._root is not None else []
        for _ in range(depth):
            nodes = [child for node in nodes for child in node.children]
            if len(nodes) > MAX_POLICY_NODES:
                raise PolicyTreeTooLargeError(
                    f"the policy tree has more than {MAX_POLICY_NODES} nodes"
                )
        return iter(nodes)
