import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  Anchor,
  Button,
  Fieldset,
  Group,
  NativeSelect,
  Paper,
  SimpleGrid,
  Stack,
  Text,
  Textarea,
  TextInput,
} from "@mantine/core";
import { SearchMode, VisionPages } from "@v1/config_pb";
import { type KnowledgeBase, type KnowledgeBaseSchema, KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { type FormEvent, type ReactNode, useState } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../api/caller";
import { useCallMutation } from "../../api/calls";
import { defaultLabel, withDefault } from "../../ui/defaults";
import { idOf } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { ErrorAlert } from "../../ui/QueryResult";

const { getKnowledgeBase, listKnowledgeBases, updateKnowledgeBase } = KnowledgeBaseService.method;

interface Props {
  base: KnowledgeBase;
  title: string;
  about: string;
  values(form: FormData): MessageInitShape<typeof KnowledgeBaseSchema>;
  /** The fields. Each field's name is its path in the update mask. */
  children: ReactNode;
}

/** Saves only the fields that were edited, so that it undoes nobody else's change. */
function SettingsForm({ base, title, about, values, children }: Props): ReactNode {
  const change = useCallMutation(updateKnowledgeBase, getKnowledgeBase, listKnowledgeBases);
  const [paths, setPaths] = useState<string[]>([]);
  const editor = useHasRole("editor", base);
  function submit(event: FormEvent<HTMLFormElement>): void {
    event.preventDefault();
    const knowledgeBase = Object.assign(values(new FormData(event.currentTarget)), { name: base.name });
    if (paths.length > 0) {
      change.mutate({ knowledgeBase, updateMask: { paths } }, { onSuccess: () => setPaths([]) });
    }
  }
  return (
    <Paper p="md">
      <Section title={title} about={about}>
        <form onSubmit={submit} onChange={({ target }) => setPaths([...new Set([...paths, target.name])])}>
          <Fieldset variant="unstyled" disabled={!editor}>
            <Stack gap="sm">
              {children}
              <ErrorAlert error={change.error} />
              {editor && (
                <Group gap="sm">
                  <Button type="submit" variant={paths.length > 0 ? "filled" : "default"} loading={change.isPending}>
                    Save
                  </Button>
                  <Text size="sm" c="dimmed" role="status">
                    {change.isSuccess && paths.length === 0 && "Saved"}
                  </Text>
                </Group>
              )}
            </Stack>
          </Fieldset>
        </form>
      </Section>
    </Paper>
  );
}

export function General({ base }: { base: KnowledgeBase }): ReactNode {
  return (
    <SettingsForm
      base={base}
      title="General"
      about={`The ID, ${idOf(base.name)}, cannot be changed.`}
      values={(form) => ({
        displayName: fieldValue(form, "display_name"),
        description: fieldValue(form, "description"),
      })}
    >
      <TextInput name="display_name" label="Name" maxLength={200} defaultValue={base.displayName} />
      <TextInput name="description" label="Description" maxLength={4000} defaultValue={base.description} />
    </SettingsForm>
  );
}

/** An empty field is unset, and inherits the default. */
function numberIn(form: FormData, name: string): number | undefined {
  return fieldValue(form, name) ? Number(fieldValue(form, name)) : undefined;
}

function numberField(name: string, own: number | undefined, inherited: number | undefined, min: number, max: number) {
  const placeholder = defaultLabel(inherited);
  return { name, type: "number", min, max, step: max === 1 ? "any" : 1, defaultValue: own, placeholder };
}

const modes = [
  { value: String(SearchMode.HYBRID), label: "Hybrid" },
  { value: String(SearchMode.VECTOR), label: "Semantic" },
  { value: String(SearchMode.KEYWORD), label: "Keyword" },
];
const switches = [
  { value: "true", label: "On" },
  { value: "false", label: "Off" },
];

function switchIn(form: FormData, name: string): boolean | undefined {
  return { true: true, false: false }[fieldValue(form, name)];
}

export function Retrieval({ base }: { base: KnowledgeBase }): ReactNode {
  const [own, defaults] = [base.config?.retrieval, base.defaultConfig?.retrieval];
  const path = (name: string): string => `config.retrieval.${name}`;
  const retrievalIn = (form: FormData) => ({
    mode: numberIn(form, path("mode")),
    topN: numberIn(form, path("top_n")),
    minScore: numberIn(form, path("min_score")),
    typoTolerance: switchIn(form, path("typo_tolerance")),
    synonyms: fieldValue(form, path("synonyms")) || undefined,
    popularityField: fieldValue(form, path("popularity_field")) || undefined,
    popularityWeight: numberIn(form, path("popularity_weight")),
    groupBy: fieldValue(form, path("group_by")) || undefined,
  });
  return (
    <SettingsForm
      base={base}
      title="Search"
      about="Defaults for search and chat. A request can override them."
      values={(form) => ({ config: { retrieval: retrievalIn(form) } })}
    >
      <SimpleGrid cols={{ base: 2, sm: 4 }}>
        <NativeSelect
          name={path("mode")}
          label="Mode"
          data={withDefault(modes, defaults?.mode)}
          defaultValue={own?.mode}
        />
        <TextInput label="Max hits" {...numberField(path("top_n"), own?.topN, defaults?.topN, 1, 100)} />
        <TextInput label="Minimum score" {...numberField(path("min_score"), own?.minScore, defaults?.minScore, 0, 1)} />
        <NativeSelect
          name={path("typo_tolerance")}
          label="Typo tolerance"
          data={withDefault(switches, defaults?.typoTolerance)}
          defaultValue={String(own?.typoTolerance ?? "")}
        />
      </SimpleGrid>
      <Textarea
        name={path("synonyms")}
        label="Synonyms"
        description="One rule per line, such as “pto, paid time off” or “k8s => kubernetes”"
        rows={3}
        defaultValue={own?.synonyms}
      />
      <SimpleGrid cols={{ base: 1, sm: 3 }}>
        <TextInput
          name={path("popularity_field")}
          label="Popularity field"
          description="A number, such as “sales”"
          placeholder={defaults?.popularityField || "None"}
          defaultValue={own?.popularityField}
        />
        <TextInput
          label="Popularity weight"
          description="Its share of the score, 0 to 1"
          {...numberField(path("popularity_weight"), own?.popularityWeight, defaults?.popularityWeight, 0, 1)}
        />
        <TextInput
          name={path("group_by")}
          label="Group by"
          description="One hit for each value of this field"
          placeholder={defaults?.groupBy || "None"}
          defaultValue={own?.groupBy}
        />
      </SimpleGrid>
      {base.config?.fields?.hidden && (
        <Text size="xs" c="dimmed">
          A hidden field neither ranks nor groups the hits of public keys and scoped tokens.
        </Text>
      )}
    </SettingsForm>
  );
}

export function Assistant({ base }: { base: KnowledgeBase }): ReactNode {
  const [own, effective] = [base.config?.assistant, base.effectiveConfig?.config?.assistant];
  const path = (name: string): string => `config.assistant.${name}`;
  const research = "config.retrieval.research";
  const expandContext = "config.retrieval.expand_context";
  const secondSearch = "config.retrieval.second_search";
  const configIn = (form: FormData) => ({
    assistant: {
      instructions: fieldValue(form, path("instructions")) || undefined,
      greeting: fieldValue(form, path("greeting")) || undefined,
      starterQuestions: fieldValue(form, path("starter_questions")) || undefined,
      refusal: fieldValue(form, path("refusal")) || undefined,
    },
    retrieval: {
      research: switchIn(form, research),
      expandContext: switchIn(form, expandContext),
      secondSearch: switchIn(form, secondSearch),
    },
  });
  const text = (name: "instructions" | "greeting" | "starterQuestions" | "refusal") => ({
    defaultValue: own?.[name],
    placeholder: own?.[name] ? "" : effective?.[name],
  });
  return (
    <SettingsForm
      base={base}
      title="Assistant"
      about="Applies to chat in the console, the widget and the API."
      values={(form) => ({ config: configIn(form) })}
    >
      <Textarea
        name={path("instructions")}
        label="Instructions"
        description="The LLM gets them with every question, and might repeat them: include no secrets"
        rows={4}
        {...text("instructions")}
      />
      <Textarea name={path("greeting")} label="Greeting" rows={2} {...text("greeting")} />
      <Textarea
        name={path("starter_questions")}
        label="Starter questions"
        description="One per line"
        rows={3}
        {...text("starterQuestions")}
      />
      <Textarea
        name={path("refusal")}
        label="Reply if there is no answer"
        description="By default the assistant says so in the user’s language"
        rows={2}
        {...text("refusal")}
      />
      <NativeSelect
        name={expandContext}
        label="Expand the context"
        description="The LLM also reads the text around the best hits. Off uses fewer tokens"
        data={withDefault(switches, base.defaultConfig?.retrieval?.expandContext)}
        defaultValue={String(base.config?.retrieval?.expandContext ?? "")}
      />
      <NativeSelect
        name={secondSearch}
        label="Try other words before refusing"
        description="Costs up to two more LLM calls, only if the first search has no answer"
        data={withDefault(switches, base.defaultConfig?.retrieval?.secondSearch)}
        defaultValue={String(base.config?.retrieval?.secondSearch ?? "")}
      />
      <NativeSelect
        name={research}
        label="Research by default"
        description="Uses several times the LLM tokens. Public keys never get it"
        data={withDefault(switches, base.defaultConfig?.retrieval?.research)}
        defaultValue={String(base.config?.retrieval?.research ?? "")}
      />
    </SettingsForm>
  );
}

export function Fields({ base }: { base: KnowledgeBase }): ReactNode {
  const own = base.config?.fields;
  const path = (name: string): string => `config.fields.${name}`;
  const fieldsIn = (form: FormData) => ({
    searched: fieldValue(form, path("searched")) || undefined,
    hidden: fieldValue(form, path("hidden")) || undefined,
    nextHidden: fieldValue(form, path("next_hidden")) || undefined,
  });
  const outdated = base.records?.outdatedCount;
  return (
    <SettingsForm
      base={base}
      title="Fields"
      about={`A change indexes all records again.${outdated ? ` Still to do: ${outdated}.` : ""}`}
      values={(form) => ({ config: { fields: fieldsIn(form) } })}
    >
      <TextInput
        name={path("searched")}
        label="Searched fields"
        description="With optional weights, such as “name^3, brand, *”"
        placeholder="All"
        defaultValue={own?.searched?.replaceAll("\n", ", ")}
      />
      <TextInput
        name={path("hidden")}
        label="Hidden fields"
        description="Public keys and scoped tokens cannot read them. Unless you prepare a new one below, they find each record only once it is indexed again"
        placeholder="None"
        defaultValue={own?.hidden?.replaceAll("\n", ", ")}
      />
      <TextInput
        name={path("next_hidden")}
        label="Prepare to hide"
        description="This hides nothing yet. Save the whole future list here, and move it up when no records are left to do"
        placeholder="None"
        defaultValue={own?.nextHidden?.replaceAll("\n", ", ")}
      />
    </SettingsForm>
  );
}

export function Chunking({ base }: { base: KnowledgeBase }): ReactNode {
  const [own, defaults] = [base.config?.chunking, base.defaultConfig?.chunking];
  const path = (name: string): string => `config.chunking.${name}`;
  const chunkingIn = (form: FormData) => ({
    targetWords: numberIn(form, path("target_words")),
    maxWords: numberIn(form, path("max_words")),
    overlapSentences: numberIn(form, path("overlap_sentences")),
  });
  return (
    <SettingsForm
      base={base}
      title="Chunking"
      about={`Applies to documents that are added or reprocessed later. The embedding model is ${base.generations[0]?.model}.`}
      values={(form) => ({ config: { chunking: chunkingIn(form) } })}
    >
      <SimpleGrid cols={{ base: 2, sm: 4 }}>
        <TextInput
          label="Target words"
          {...numberField(path("target_words"), own?.targetWords, defaults?.targetWords, 20, 1000)}
        />
        <TextInput label="Max words" {...numberField(path("max_words"), own?.maxWords, defaults?.maxWords, 20, 2000)} />
        <TextInput
          label="Overlap in sentences"
          {...numberField(path("overlap_sentences"), own?.overlapSentences, defaults?.overlapSentences, 0, 5)}
        />
      </SimpleGrid>
    </SettingsForm>
  );
}

export function Figures({ base }: { base: KnowledgeBase }): ReactNode {
  const [own, defaults] = [base.config?.figures, base.defaultConfig?.figures];
  const path = (name: string): string => `config.figures.${name}`;
  const figuresIn = (form: FormData) => ({
    describe: { true: true, false: false }[fieldValue(form, path("describe"))],
    maxDescriptions: numberIn(form, path("max_descriptions")),
    ocr: { true: true, false: false }[fieldValue(form, path("ocr"))],
  });
  return (
    <SettingsForm
      base={base}
      title="Figures"
      about="An LLM with vision can describe charts and pictures, so that searches find what they show. Applies to documents that are added or reprocessed later."
      values={(form) => ({ config: { figures: figuresIn(form) } })}
    >
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        <NativeSelect
          name={path("describe")}
          label="Describe figures"
          data={withDefault(switches, defaults?.describe)}
          defaultValue={String(own?.describe ?? "")}
        />
        <TextInput
          label="Max descriptions per document"
          {...numberField(path("max_descriptions"), own?.maxDescriptions, defaults?.maxDescriptions, 1, 1000)}
        />
        <NativeSelect
          name={path("ocr")}
          label="Read illustrations with OCR"
          description="Scans are read either way."
          data={withDefault(switches, defaults?.ocr)}
          defaultValue={String(own?.ocr ?? "")}
        />
      </SimpleGrid>
      <Text size="sm" c="dimmed">
        Each figure is sent to the LLM once, and counts against the daily token limit. To see the cost first, add your
        files to a{" "}
        <Anchor component={Link} to={`/kbs/${idOf(base.name)}/documents?drafts=1`} inherit underline="always">
          draft
        </Anchor>
        : its estimate has the number of descriptions and tokens.
      </Text>
    </SettingsForm>
  );
}

const visionPages = [
  { value: String(VisionPages.NONE), label: "None" },
  { value: String(VisionPages.HARD), label: "Hard pages, such as scans" },
  { value: String(VisionPages.ALL), label: "All pages" },
];

export function Vision({ base }: { base: KnowledgeBase }): ReactNode {
  const [own, defaults] = [base.config?.vision, base.defaultConfig?.vision];
  const path = (name: string): string => `config.vision.${name}`;
  const visionIn = (form: FormData) => ({
    pages: numberIn(form, path("pages")),
    maxPages: numberIn(form, path("max_pages")),
  });
  return (
    <SettingsForm
      base={base}
      title="Scans and hard pages"
      about="An LLM with vision can read the pages of PDFs and image files. Applies to documents that are added or reprocessed later."
      values={(form) => ({ config: { vision: visionIn(form) } })}
    >
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        <NativeSelect
          name={path("pages")}
          label="Pages that the LLM reads"
          data={withDefault(visionPages, defaults?.pages)}
          defaultValue={String(own?.pages ?? "")}
        />
        <TextInput
          label="Max pages per document"
          {...numberField(path("max_pages"), own?.maxPages, defaults?.maxPages, 1, 1000)}
        />
      </SimpleGrid>
      <Text size="sm" c="dimmed">
        Each page is sent to the LLM as an image, and counts against the daily token limit. To have earlier scans read,
        reprocess the{" "}
        <Anchor component={Link} to={`/kbs/${idOf(base.name)}/documents?warnings=1`} inherit underline="always">
          documents with warnings
        </Anchor>
        .
      </Text>
    </SettingsForm>
  );
}
