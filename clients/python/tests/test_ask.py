import asyncio
import tempfile
import unittest
from pathlib import Path

from granary_client import errors, v1

from .server import async_granary, granary


class Ask(unittest.TestCase):
    """The server's LLM writes "It lasts twelve weeks [1]. Enjoy it." to every question."""

    def test_answers_cite_hits_and_continue_conversations(self) -> None:
        with granary() as client:
            kb = client.create_kb("ask-python")
            kb.add(b"Parental leave lasts twelve weeks.", name="leave.txt", wait=True)
            first = kb.ask("How long is parental leave?")
            self.assertEqual(first.text, "It lasts twelve weeks. Enjoy it.")
            self.assertEqual([[hit.citation for hit in s.sources] for s in first.statements], [["leave.txt"], []])
            self.assertEqual(first.sources, first.hits)
            self.assertEqual(first.end and first.end.outcome, v1.AnswerOutcome.ANSWERED)

            keywords = v1.RetrievalConfig(mode=v1.SearchMode.KEYWORD)
            self.assertEqual(kb.ask("And abroad?", retrieval=keywords).text, "")
            for turn in (first, (first.question, first.text)):
                with kb.ask_stream("And abroad?", history=[turn], retrieval=keywords) as stream:
                    self.assertEqual([s.text for s in stream], ["It lasts twelve weeks. ", "Enjoy it."])
                self.assertEqual(stream.answer.text, first.text)
            other = client.create_kb("research-python")
            other.add(b"Parental leave lasts ten weeks.", name="leave.txt", wait=True)
            researched = other.ask("How long is parental leave?", research=True)
            self.assertEqual([step.tool for step in researched.steps], ["query"])
            self.assertEqual(researched.statements[0].unsupported_figures, ["twelve weeks"])
            with self.assertRaises(errors.NotFound):
                client.kb("missing").ask("When?")

        async def first_statement() -> str:
            async with async_granary() as client, client.kb("ask-python").ask_stream("How long is parental leave?") as stream:
                async for _ in stream:
                    break
                return stream.answer.text

        self.assertEqual(asyncio.run(first_statement()), "It lasts twelve weeks. ")

    def test_l11_a_follow_up_keeps_the_attachment(self) -> None:
        with granary() as client, tempfile.TemporaryDirectory() as folder:
            contract = Path(folder, "contract.txt")
            contract.write_text("Parental leave lasts twelve weeks.")
            kb = client.create_kb("attach-python")
            first = kb.ask("How long is it?", attachments=[contract])
            from_memory = kb.ask("How long is it?", attachments=[(contract.name, contract.read_bytes())])
            for answer in (first, from_memory, kb.ask("And abroad?", history=[first])):
                self.assertEqual([hit.citation for hit in answer.sources], ["contract.txt"])

    def test_k8_a_statement_has_the_time_of_its_sentence(self) -> None:
        subtitles = (
            b"WEBVTT\n\n02:00.000 --> 02:05.000\nNow we come to parental leave.\n\n"
            b"02:05.000 --> 02:09.000\nIt lasts twelve weeks.\n"
        )
        with granary() as client:
            kb = client.create_kb("times-python")
            kb.add(subtitles, name="talk.vtt", wait=True)
            cited, uncited = kb.ask("How long is parental leave?").statements
            self.assertEqual([time and (time.start_seconds, time.end_seconds) for time in cited.times], [(125, 129)])
            self.assertFalse(uncited.times)
