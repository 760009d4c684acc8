import { Alert, Button, Group, NativeSelect, Paper, SimpleGrid, Stack, Text, TextInput } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import { type Llm, type LlmFailure, LlmService, type TestLlmResponse } from "@v1/llm_pb";
import { type FormEvent, type ReactNode, useState } from "react";
import { useCallMutation } from "../../api/calls";
import { fieldValue } from "../../ui/forms";
import { ErrorAlert } from "../../ui/QueryResult";

const { getLlm, setLlm, testLlm } = LlmService.method;

const providers = [
  { value: "openai", label: "OpenAI, or a compatible service", url: "https://api.openai.com/v1", model: "gpt-6-luna" },
  { value: "anthropic", label: "Anthropic Claude", url: "https://api.anthropic.com/v1", model: "claude-sonnet-5-5" },
  { value: "ollama", label: "Ollama", url: "http://localhost:11434/v1", model: "llama3.1" },
];

/** Services that the provider "openai" reaches through their compatible API. */
const compatible = [
  {
    value: "gemini",
    label: "Google Gemini",
    url: "https://generativelanguage.googleapis.com/v1beta/openai",
    model: "gemini-3.7-flash",
    limits: "Google offers this API as a beta.",
  },
];

const efforts = ["none", "minimal", "low", "medium", "high", "xhigh", "max"];

/** Tests and saves the settings of an LLM. */
export function LlmForm({ stored }: { stored?: Llm }): ReactNode {
  const save = useCallMutation(setLlm, getLlm, AccessService.method.whoAmI);
  const test = useCallMutation(testLlm);
  const [provider, setProvider] = useState(stored?.provider ?? "openai");
  const [url, setUrl] = useState(stored?.url ?? "");
  const service = compatible.find((each) => provider === "openai" && url.trim().startsWith(each.url));
  const usual = service ?? providers.find(({ value }) => value === provider);

  // The server sends the stored key only to the stored URL.
  const keepsKey = stored?.hasApiKey && (url.trim() || usual?.url) === stored.url;

  function clearResults(): void {
    save.reset();
    test.reset();
  }

  function submit(event: FormEvent<HTMLFormElement>): void {
    event.preventDefault();
    const form = new FormData(event.currentTarget, (event.nativeEvent as SubmitEvent).submitter);
    const llm = {
      provider,
      url: url.trim(),
      model: fieldValue(form, "model"),
      maxTokens: Number(fieldValue(form, "maxTokens")),
      maxPromptBytes: Number(fieldValue(form, "maxPromptBytes")),
      maxImages: Number(fieldValue(form, "maxImages")),
      reasoningEffort: fieldValue(form, "reasoningEffort"),
    };
    const apiKey = fieldValue(form, "apiKey") || (keepsKey ? undefined : "");

    clearResults();
    (form.has("test") ? test : save).mutate({ llm, apiKey });
  }

  return (
    <Paper p="md">
      <form onSubmit={submit} onChange={clearResults}>
        <Stack gap="sm">
          <NativeSelect
            label="Provider"
            description={service?.limits}
            data={[...providers, ...compatible].map(({ value, label }) => ({ value, label }))}
            value={usual?.value}
            onChange={({ target }) => {
              const chosen = compatible.find(({ value }) => value === target.value);
              setProvider(chosen ? "openai" : target.value);
              setUrl(chosen?.url ?? "");
            }}
          />
          <TextInput
            label="Base URL"
            description="Your questions and the passages that answer them are sent here."
            type="url"
            placeholder={usual?.url}
            value={url}
            onChange={({ target }) => setUrl(target.value)}
          />
          <TextInput
            label="Model"
            name="model"
            required
            withAsterisk={false}
            maxLength={200}
            placeholder={`Such as ${usual?.model}`}
            defaultValue={stored?.model}
          />
          <TextInput
            label="API key"
            name="apiKey"
            type="password"
            autoComplete="new-password"
            description={describeKey(stored, keepsKey)}
          />
          <Limits stored={stored} />
          <TextInput
            label="Max images"
            description="How many figures are sent with a question. It needs a model with vision."
            name="maxImages"
            type="number"
            min={0}
            max={10}
            placeholder="0"
            defaultValue={stored?.maxImages || ""}
          />
          <ErrorAlert error={save.error ?? test.error} />
          {test.data && <TestResult result={test.data} />}
          {test.data?.speed && <Text size="sm">{test.data.speed.advice}</Text>}
          <Group gap="sm">
            <Button type="submit" loading={save.isPending}>
              Save
            </Button>
            <Button type="submit" name="test" variant="default" loading={test.isPending}>
              Test
            </Button>
          </Group>
        </Stack>
      </form>
    </Paper>
  );
}

function describeKey(stored: Llm | undefined, keepsKey: boolean | undefined): string {
  if (keepsKey) {
    return "A key is stored. Leave this empty to keep it.";
  }
  return stored?.hasApiKey
    ? "The stored key is not sent to another URL. Enter it again if this service needs one."
    : "It is stored encrypted and never shown again. Leave it empty if the service needs none.";
}

function Limits({ stored }: { stored?: Llm }): ReactNode {
  return (
    <SimpleGrid cols={{ base: 1, sm: 3 }} spacing="sm">
      <TextInput
        label="Max tokens"
        name="maxTokens"
        type="number"
        min={1}
        max={32768}
        placeholder="Default"
        description="By default 2,048, or 16,384 if the model thinks"
        defaultValue={stored?.maxTokens || ""}
      />
      <TextInput
        label="Max prompt bytes"
        name="maxPromptBytes"
        type="number"
        min={2048}
        max={262144}
        placeholder="Default"
        description="By default 24,576, or 8,192 with Ollama"
        defaultValue={stored?.maxPromptBytes || ""}
      />
      <NativeSelect
        label="Reasoning effort"
        name="reasoningEffort"
        description="By default the model chooses how long it thinks"
        data={[{ value: "", label: "Default" }, ...efforts]}
        defaultValue={stored?.reasoningEffort}
      />
    </SimpleGrid>
  );
}

function TestResult({ result }: { result: TestLlmResponse }): ReactNode {
  const { failure, toolsFailure, imagesFailure, speed } = result;
  if (failure) {
    return <Failure color="red" title="The LLM did not answer" failure={failure} />;
  }
  if (speed?.checksSkipped) {
    return <Alert color="yellow">The LLM responded, but is too slow to test a whole answer, tools and images.</Alert>;
  }
  if (toolsFailure || imagesFailure) {
    return (
      <>
        {toolsFailure && (
          <Failure color="yellow" title="The LLM answered, but research mode will not work" failure={toolsFailure} />
        )}
        {imagesFailure && (
          <Failure color="yellow" title="The LLM answered, but does not accept images" failure={imagesFailure} />
        )}
      </>
    );
  }
  return <Alert color="green">The LLM answered, and called a tool.</Alert>;
}

function Failure({ color, title, failure }: { color: string; title: string; failure: LlmFailure }): ReactNode {
  const status = failure.providerStatus > 0 ? ` with status ${failure.providerStatus}` : "";
  return (
    <Alert color={color}>
      <Text size="sm" fw={600}>
        {title}
      </Text>
      <Text size="sm" className="written">
        {failure.message}
      </Text>
      {(status || failure.providerMessage) && (
        <Text size="sm" mt="xs" className="written">
          The provider replied{status}: {failure.providerMessage || "no message"}
        </Text>
      )}
    </Alert>
  );
}
