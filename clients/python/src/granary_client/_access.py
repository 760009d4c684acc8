"""Access rules."""

from __future__ import annotations

from collections.abc import Sequence

from . import v1

RULE_IGNORED = "the server does not support access rules, and added the document without one; delete it and upgrade the server"


def access_rule(allow: Sequence[str] | None, deny: Sequence[str], access: v1.AccessRule | None) -> v1.AccessRule | None:
    """Builds a rule from keyword arguments. An empty ``allow`` allows nobody."""
    if allow is None and not deny:
        return access
    if access is not None:
        raise ValueError("pass either access, or allow and deny")
    if isinstance(allow, str) or isinstance(deny, str):
        raise TypeError("allow and deny take a list of principals")
    return v1.AccessRule(allow=[v1.AllowList(principals=["everyone"] if allow is None else list(allow))], deny=list(deny))


def end_user(user: str | None, groups: Sequence[str]) -> v1.EndUser | None:
    """Returns the user on whose behalf a call is made, if there is one. An empty id is an anonymous visitor."""
    if isinstance(groups, str):
        raise TypeError("groups must be a list of strings")
    return v1.EndUser(user=user or "", groups=list(groups)) if user is not None or groups else None
