"""Lets hunts start in searches that are too short to earn any."""

from dsmc.checker.plan import side_work, supervisors


def hasten_hunts(monkeypatch, share=2, **works):
    """Give hunts a `share` of the expected work, whatever else the search is paused for."""
    monkeypatch.setattr(side_work, "SHARE", share * 1e6)
    monkeypatch.setattr(side_work, "MOST_FOR_ONE", 1e-6)
    for name, work in {"HUNT_WORK": 0.01, **works}.items():
        monkeypatch.setattr(supervisors, name, work)
