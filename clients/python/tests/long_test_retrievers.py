import asyncio
import unittest
from collections.abc import Callable
from typing import Any

from granary_client import KnowledgeBase, langchain, llama_index

from .server import async_granary, granary


class Retrievers(unittest.TestCase):
    kb: KnowledgeBase

    @classmethod
    def setUpClass(cls) -> None:
        cls.kb = granary().create_kb("retrievers", exist_ok=True)
        text = "# Signing keys\n\n## Rotation\n\nRun the rotate command on any node.\n"
        cls.kb.add_text(text, id="keys", name="keys.md", wait=True, metadata={"team": "search"})

    def test_langchain_gets_passages_with_their_place(self) -> None:
        retriever = langchain.GranaryRetriever(kb=self.kb, top_n=1, filter='metadata.team = "search"')
        [document] = retriever.invoke("how are keys rotated?")
        self.assertIn("rotate command", document.page_content)
        self.assertEqual(document.metadata["citation"], "keys.md › Signing keys › Rotation")
        self.assertEqual(document.metadata["team"], "search")
        self.assertEqual(asyncio.run(retriever.ainvoke("how are keys rotated?")), [document])

    def test_llama_index_gets_passages_with_their_place(self) -> None:
        retriever = llama_index.GranaryRetriever(self.kb, top_n=1, filter='metadata.team = "search"')
        [node] = retriever.retrieve("how are keys rotated?")
        self.assertIn("rotate command", node.text)
        self.assertEqual(node.metadata["citation"], "keys.md › Signing keys › Rotation")
        self.assertGreater(node.get_score(), 0)
        self.assertEqual([other.node_id for other in asyncio.run(retriever.aretrieve("how are keys rotated?"))], [node.node_id])

    def test_the_documents_own_metadata_stays_reachable(self) -> None:
        own = {"source": "wiki", "version": "2.1", "page": "iv", "metadata_page": "cover", "team": "web"}
        self.kb.add_text("The wiki explains deployments.", id="wiki", name="wiki.md", wait=True, metadata=own)

        [document] = langchain.GranaryRetriever(kb=self.kb, filter='metadata.team = "web"').invoke("deployments")
        [node] = llama_index.GranaryRetriever(self.kb, filter='metadata.team = "web"').retrieve("deployments")
        for found in (document.metadata, node.metadata):
            self.assertEqual((found["source"], found["version"], found["page"]), ("wiki.md", 1, 0))
            self.assertEqual((found["metadata_source"], found["metadata_version"]), ("wiki", "2.1"))
            self.assertEqual((found["metadata_page"], found["metadata_metadata_page"]), ("cover", "iv"))
            self.assertNotIn("metadata_team", found)

    def test_the_asynchronous_client_works(self) -> None:
        async def retrieve() -> None:
            async with async_granary() as client:
                chain = langchain.GranaryRetriever(kb=client.kb("retrievers"))
                llama = llama_index.GranaryRetriever(client.kb("retrievers"))

                [document] = await chain.ainvoke("deployments and keys", filter='metadata.team = "search"')
                [node] = await llama.aretrieve("deployments and keys", filter='metadata.team = "search"')
                self.assertIn("rotate command", document.page_content)
                self.assertIn("rotate command", node.text)

                for blocking in (chain.invoke, llama.retrieve):
                    with self.assertRaisesRegex(TypeError, "AsyncGranary"):
                        blocking("keys")

        asyncio.run(retrieve())


class Restrictions(unittest.TestCase):
    """L2: no argument that restricts results is ignored."""

    kb: KnowledgeBase

    @classmethod
    def setUpClass(cls) -> None:
        cls.kb = granary().create_kb("discounts", exist_ok=True)
        cls.kb.add_text("The discount is five percent.", id="north", wait=True, metadata={"year": 1})
        cls.kb.add_text("The discount is six percent.", id="south", wait=True, metadata={"year": 2})
        cls.kb.add_text("The discount is nine percent.", id="staff", wait=True, metadata={"year": 2}, allow=["user:u17"])

    def calls(self, **own: Any) -> list[Callable[..., set[str]]]:
        """Returns each way to call a retriever, as a function from arguments to the names of the documents."""
        chain, llama = langchain.GranaryRetriever(kb=self.kb, **own), llama_index.GranaryRetriever(self.kb, **own)

        def names(found: list[Any]) -> set[str]:
            return {one.metadata["document"].rpartition("/")[2] for one in found}

        return [
            lambda **arguments: names(chain.invoke("discount", **arguments)),
            lambda **arguments: names(asyncio.run(chain.ainvoke("discount", **arguments))),
            lambda **arguments: names(llama.retrieve("discount", **arguments)),
            lambda **arguments: names(asyncio.run(llama.aretrieve("discount", **arguments))),
        ]

    def test_a_call_narrows_what_the_retriever_returns(self) -> None:
        for call in self.calls(filter="metadata.year = 2"):
            self.assertEqual(call(filter='name = "north" OR name = "south" OR name = ")"'), {"south"})
            self.assertEqual(call(as_user="u42"), {"south"})
            self.assertEqual(call(as_user=""), {"south"})
            self.assertEqual(len(call(top_n=1)), 1)
            self.assertEqual(call(), {"south", "staff"})
        self.assertEqual(len(langchain.GranaryRetriever(kb=self.kb).invoke("discount", k=1)), 1)
        self.assertEqual(len(langchain.GranaryRetriever(kb=self.kb, k=2).invoke("discount")), 2)

    def test_what_cannot_be_applied_is_refused(self) -> None:
        refused: list[dict[str, Any]] = [
            {"filters": "metadata.year = 1"},
            {"filter": {"year": 1}},
            {"filter": {}},
            {"filter": "metadata.year = 1) OR (metadata.year = 1"},
            {"filter": 'name = "'},
            {"as_user": "u17"},
        ]
        for call in self.calls(filter="metadata.year = 2", as_user="u42"):
            self.assertEqual(call(), {"south"})
            for arguments in refused:
                with self.subTest(arguments), self.assertRaises((TypeError, ValueError)):
                    call(**arguments)
        with self.assertRaises(ValueError):
            langchain.GranaryRetriever(kb=self.kb, search_kwargs={"filter": "metadata.year = 1"})
        with self.assertRaises(TypeError):
            self.kb.search("discount", as_groups="ops")
