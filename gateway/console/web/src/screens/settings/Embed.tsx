import { Anchor, Group, NativeSelect, Paper, SimpleGrid, Stack, Text } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { type ReactNode, useEffect, useRef } from "react";
import { Link } from "wouter";
import { useMay } from "../../api/caller";
import { api } from "../../api/calls";
import { serverUrl } from "../../api/connection";
import { useAddress } from "../../ui/address";
import { Copyable } from "../../ui/Copyable";
import { KbPage } from "../../ui/KbPage";
import { Empty } from "../../ui/Loaded";
import { Section } from "../../ui/Page";

/** The widget's attributes that the page offers. The first value of each is the default. */
const choices = {
  layout: { label: "Layout", values: { "": "Inline", floating: "Floating button" } },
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
  const [address, go] = useAddress();
  const chosen = Object.entries(choices).flatMap(([name, { values }]): [string, string][] => {
    const value = address.get(name);
    return value && Object.hasOwn(values, value) ? [[name, value]] : [];
  });
  const page = `<script src="${serverUrl}/widget.js" defer></script>
<granary-widget token-url="/granary-token"${chosen.map(([name, value]) => ` ${name}="${value}"`).join("")}></granary-widget>`;
  return (
    <KbPage kb={kb}>
      {(base) => (
        <SimpleGrid cols={{ base: 1, md: 2 }} spacing="lg">
          <Section
            title="Add search and chat to your site"
            about="Each user finds only the documents that they may see."
          >
            <Paper p="md">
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
              </Stack>
            </Paper>
          </Section>
          <Section
            title="Preview"
            about="As an anonymous visitor, who sees only the documents that are open to everyone."
          >
            <Preview base={base} attributes={String(new URLSearchParams(chosen))} />
          </Section>
        </SimpleGrid>
      )}
    </KbPage>
  );
}

function Preview({ base, attributes }: { base: KnowledgeBase; attributes: string }): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const admin = useMay("admin", base);
  useEffect(() => {
    if (!admin) return;
    if (!customElements.get("granary-widget")) {
      document.head.append(Object.assign(document.createElement("script"), { src: `${serverUrl}/widget.js` }));
    }
    const scope = { knowledgeBases: [base.name] };
    const getToken = async (): Promise<string> => (await api(AccessService).createScopedToken({ scope })).token;
    const widget = Object.assign(document.createElement("granary-widget"), { getToken });
    for (const [name, value] of new URLSearchParams(attributes)) {
      widget.setAttribute(name, value);
    }
    box.current?.replaceChildren(widget);
  }, [admin, base.name, attributes]);
  return admin ? <div ref={box} /> : <Empty title="The preview needs the admin role" />;
}
