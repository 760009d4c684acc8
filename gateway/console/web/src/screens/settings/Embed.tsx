import { Anchor, Group, NativeSelect, Paper, SimpleGrid, Stack, Text } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { type ReactNode, useEffect, useRef } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../api/caller";
import { api } from "../../api/calls";
import { serverUrl } from "../../api/connection";
import { Copyable } from "../../ui/Copyable";
import { KbPage } from "../../ui/KbPage";
import { Section } from "../../ui/Page";
import { EmptyState } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { PublicKeys } from "./PublicKeys";

/** The widget's attributes that the page offers. The first value of each is the default. */
const choices = {
  layout: { label: "Layout", values: { "": "Inline", dialog: "Search button", floating: "Floating button" } },
  mode: { label: "Opens with", values: { "": "Search", chat: "Chat", search: "Search only" } },
  theme: { label: "Theme", values: { "": "As the page", auto: "As the system", light: "Light", dark: "Dark" } },
};

function backend(kb: string): string {
  return `import { Granary } from "granary-client";

// Reads the API key from $GRANARY_TOKEN.
const granary = new Granary({ server: ${JSON.stringify(serverUrl)} });

app.post("/granary-token", async (request, response) => {
  const { user, groups } = request.session; // your own sign-in
  response.send(await granary.scopedToken("${kb}", { user, groups }));
});`;
}

/** The snippets that put the widget on a web page, beside a preview. */
export default function Embed({ kb }: { kb: string }): ReactNode {
  const [address, go] = useUrlParams();
  const chosen = Object.entries(choices).flatMap(([name, { values }]): [string, string][] => {
    const value = address.get(name);
    return value && Object.hasOwn(values, value) ? [[name, value]] : [];
  });
  const admin = useHasRole("admin");
  const snippet = (credential: string): string => `<script src="${serverUrl}/widget.js" defer></script>
<granary-widget ${credential}${chosen.map(([name, value]) => ` ${name}="${value}"`).join("")}></granary-widget>`;
  return (
    <KbPage kb={kb}>
      {(base) => (
        <SimpleGrid cols={{ base: 1, md: 2 }} spacing="lg">
          <Stack>
            <Group gap="xs">
              {Object.entries(choices).map(([name, { label, values }]) => (
                <NativeSelect
                  key={name}
                  label={label}
                  flex="1 1 130px"
                  data={Object.entries(values).map(([value, label]) => ({ value, label }))}
                  value={address.get(name) ?? ""}
                  onChange={(event) => go({ [name]: event.target.value }, { replace: true })}
                />
              ))}
            </Group>
            <Paper p="md">
              <Section
                title="On a public site"
                about="Needs no backend. Visitors find only documents without an access rule."
              >
                {admin ? (
                  <PublicKeys kb={kb} snippet={snippet} />
                ) : (
                  <Text size="sm">An admin of the tenant can create a public key.</Text>
                )}
              </Section>
            </Paper>
            <Backend kb={kb} page={snippet('token-url="/granary-token"')} />
          </Stack>
          <Section
            title="Preview"
            about="With an anonymous token. Unlike a public key, it also finds documents whose rule allows everyone."
          >
            <Preview base={base} attributes={String(new URLSearchParams(chosen))} />
          </Section>
        </SimpleGrid>
      )}
    </KbPage>
  );
}

function Backend({ kb, page }: { kb: string; page: string }): ReactNode {
  return (
    <Paper p="md">
      <Section title="For signed-in users" about="Each user finds only the documents that they may see.">
        <Copyable label="1. In your page" text={page} />
        <Copyable label="2. In your backend" text={backend(kb)} />
        <Text size="sm">
          The backend needs an{" "}
          <Anchor component={Link} to="/access/keys?dialog=new" inherit underline="always">
            API key
          </Anchor>{" "}
          with the viewer role that can create tokens for end users.
        </Text>
        <Copyable label="3. In the server's configuration" text="allowed_origins: [https://app.example.com]" />
      </Section>
    </Paper>
  );
}

function Preview({ base, attributes }: { base: KnowledgeBase; attributes: string }): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const admin = useHasRole("admin", base);
  useEffect(() => {
    if (!admin) return;
    if (!customElements.get("granary-widget")) {
      document.head.append(Object.assign(document.createElement("script"), { src: `${serverUrl}/widget.js` }));
    }
    const scope = { knowledgeBases: [base.name], research: true };
    const getToken = async (): Promise<string> => (await api(AccessService).createScopedToken({ scope })).token;
    const widget = Object.assign(document.createElement("granary-widget"), { getToken });
    widget.setAttribute("kb", base.name);
    for (const [name, value] of new URLSearchParams(attributes)) {
      widget.setAttribute(name, value);
    }
    box.current?.replaceChildren(widget);
  }, [admin, base.name, attributes]);
  return admin ? <div ref={box} /> : <EmptyState title="The preview needs the admin role" />;
}
