// Answers with citations, as a program with OpenAI's package asks for them.
import assert from 'node:assert/strict';
import OpenAI from 'openai';

const client = new OpenAI({ baseURL: `${process.env.GRANARY_URL}/v1`, apiKey: process.env.GRANARY_TOKEN });
const messages = [{ role: 'user', content: 'How long is parental leave?' }];

const whole = await client.chat.completions.create({ model: 'handbook', messages });
assert.match(whole.choices[0].message.content, /^It lasts twelve weeks\. \[1\]/);

let text = '';
for await (const chunk of await client.chat.completions.create({ model: 'handbook', messages, stream: true })) {
  text += chunk.choices[0]?.delta?.content ?? '';
}
assert.equal(text, whole.choices[0].message.content);
await assert.rejects(client.chat.completions.create({ model: 'none', messages }), OpenAI.NotFoundError);

const tools = [{ type: 'file_search', vector_store_ids: ['vs_handbook'] }];
const first = await client.responses.create({ model: 'gpt-4.1', input: messages, tools });
assert.equal(first.output_text, 'It lasts twelve weeks. Enjoy it.');
assert.match(first.output[1].content[0].annotations[0].filename, /leave\.md$/);

const stream = client.responses.stream({ model: 'gpt-4.1', input: 'And abroad?', tools, previous_response_id: first.id });
let snapshot = '';
stream.on('response.output_text.delta', (event) => (snapshot = event.snapshot));
const second = await stream.finalResponse();
assert.equal(snapshot, first.output_text);
assert.ok(second.output[0].queries.includes('How long is parental leave? And abroad?'));
await assert.rejects(client.responses.create({ model: 'gpt-4.1', input: 'When?', tools, previous_response_id: 'resp_none' }), OpenAI.NotFoundError);
