import unittest
from unittest import mock

from granary_client import KnowledgeBase, errors, v1


class WaitFinal(unittest.TestCase):
    def test_it_polls_until_no_vectors_are_interim_unless_the_model_is_missing(self) -> None:
        states = [v1.Generation(interim_count=2), v1.Generation(), v1.Generation(interim_count=1, wait_reason="MODEL_MISSING")]
        api = mock.Mock()
        get = api.knowledge_base.get_knowledge_base
        get.side_effect = [v1.GetKnowledgeBaseResponse(knowledge_base=v1.KnowledgeBase(generations=[state])) for state in states]
        kb = KnowledgeBase(api, "handbook")
        kb.wait_final()
        self.assertEqual(get.call_count, 2)
        with self.assertRaises(errors.FailedPrecondition):
            kb.wait_final()
