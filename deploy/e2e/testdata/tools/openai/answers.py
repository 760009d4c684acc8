"""Answers with citations, as a program with OpenAI's package asks for them."""

import os

from openai import NotFoundError, OpenAI

client = OpenAI(base_url=os.environ["GRANARY_URL"] + "/v1", api_key=os.environ["GRANARY_TOKEN"])
question = [{"role": "user", "content": "How long is parental leave?"}]

assert [m.id for m in client.models.list()] == ["handbook"]
whole = client.chat.completions.create(model="handbook", messages=question)
text = whole.choices[0].message.content
assert text.startswith("It lasts twelve weeks. [1]") and "**Sources**" in text, text
assert "twelve weeks" in whole.sources[0]["document"][0], whole.sources

parts, usage = [], None
for chunk in client.chat.completions.create(
    model="handbook",
    messages=question,
    stream=True,
    stream_options={"include_usage": True},
    extra_body={"granary": {"retrieval": {"topN": 3}}},
):
    parts += [c.delta.content or "" for c in chunk.choices]
    usage = chunk.usage or usage
assert "".join(parts) == text, parts
assert usage.total_tokens == 333, usage

try:
    client.chat.completions.create(model="none", messages=question)
    raise AssertionError("there is no such knowledge base")
except NotFoundError as e:
    assert e.code == "KNOWLEDGE_BASE_NOT_FOUND", e

# The Responses API. Strict validation makes the package check each object and event against its schema.
client = OpenAI(base_url=client.base_url, api_key=client.api_key, _strict_response_validation=True)
tools = [{"type": "file_search", "vector_store_ids": ["vs_handbook"], "max_num_results": 3}]
first = client.responses.create(model="gpt-4.1", input="How long is parental leave?", tools=tools, include=["file_search_call.results"])
search, message = first.output
assert first.output_text == "It lasts twelve weeks. Enjoy it." and first.usage.total_tokens == 333, first
(cited,) = message.content[0].annotations
assert first.output_text[: cited.index] == "It lasts twelve weeks." and "twelve weeks" in search.results[0].text, first
assert client.vector_stores.files.retrieve(cited.file_id, vector_store_id="vs_handbook").status == "completed"

with client.responses.stream(model="gpt-4.1", input="And abroad?", tools=tools, previous_response_id=first.id) as stream:
    deltas = [event.delta for event in stream if event.type == "response.output_text.delta"]
    second = stream.get_final_response()
assert deltas == ["It lasts twelve weeks. ", "Enjoy it."] and second.output_text == first.output_text, second
assert "How long is parental leave? And abroad?" in second.output[0].queries, second

replayed = [*question, *first.output, {"role": "user", "content": "And abroad?"}]
assert client.responses.create(model="gpt-4.1", input=replayed, tools=tools, store=False).output[0].queries == second.output[0].queries
