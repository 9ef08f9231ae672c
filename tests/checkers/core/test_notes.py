"""Notes are compared by their kind and subject, not by their words."""

import json
import pickle

from fencepost.checkers.core.notes import Note, NoteKind, note_from_data, note_to_data, shared_notes

POLL = Note.of(NoteKind.NEVER_SUCCEEDED, "poll", "poll never succeeded in 3 attempts")
REWORDED = Note.of(NoteKind.NEVER_SUCCEEDED, "poll", "no poll worked")


def test_runs_share_a_note_of_the_same_kind_and_subject() -> None:
    assert shared_notes([POLL, "plain", "other"], ["plain", REWORDED]) == [POLL, "plain"]
    assert not shared_notes([POLL], [Note.of(NoteKind.NEVER_SUCCEEDED, "commit", POLL)])
    assert not shared_notes([POLL], [Note.of(NoteKind.STALL, "poll", POLL)])


def test_a_note_keeps_its_kind_in_a_journal_and_between_processes() -> None:
    copies = [pickle.loads(pickle.dumps(POLL)), note_from_data(json.loads(json.dumps(note_to_data(POLL))))]
    assert shared_notes(copies, [REWORDED]) == [POLL, POLL]
