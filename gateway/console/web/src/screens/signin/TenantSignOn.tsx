import { Button, Group, Stack, Text, TextInput } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type FormEvent, type ReactNode, useState } from "react";
import { useLocation } from "wouter";
import { notice } from "../../api/session";
import { fetchTenantIssuer } from "../../api/tenantIssuer";
import { fieldValue } from "../../ui/forms";
import { useUrlParams } from "../../ui/urlParams";
import { rememberedTenant } from "./methods";

/**
 * Leads to a tenant's own identity provider. The server lists none of them, so the tenant comes from the URL, from the
 * last sign-in, or from the user.
 */
export function TenantSignOn({ defaultTenant = "" }: { defaultTenant?: string }): ReactNode {
  const [path] = useLocation();
  const likely = useUrlParams()[0].get("tenant") ?? rememberedTenant() ?? defaultTenant;
  const { data: issuer } = useQuery({
    queryKey: ["tenant's issuer", likely],
    queryFn: () => fetchTenantIssuer(likely),
  });
  const [isTyping, setIsTyping] = useState(false);

  const leave = useMutation({
    onMutate: () => notice.set({}),
    onError: ({ message }) => notice.set({ problem: message }),
    async mutationFn(tenant: string) {
      const by = await fetchTenantIssuer(tenant);
      if (!by) {
        throw new Error(`No single sign-on is set up for “${tenant}”. Check the name, or ask your admin for a link.`);
      }
      const begin = by.server ? (await import("./singleSignOn")).beginSignOn : (await import("../../api/oidc")).begin;
      await begin(by, path + location.search + location.hash);
    },
  });

  function submit(event: FormEvent<HTMLFormElement>): void {
    event.preventDefault();
    leave.mutate(fieldValue(new FormData(event.currentTarget), "organization").toLowerCase());
  }

  if (isTyping) {
    return (
      <form onSubmit={submit}>
        <Group align="end" gap="xs" wrap="nowrap">
          <TextInput
            name="organization"
            label="Organization for SSO"
            description="Its short name, such as acme"
            autoCapitalize="none"
            maxLength={63}
            flex={1}
            required
            withAsterisk={false}
            autoFocus
          />
          <Button type="submit" loading={leave.isPending}>
            Continue
          </Button>
        </Group>
      </form>
    );
  }

  return (
    <Stack gap={4}>
      {issuer?.endpoints && (
        <>
          <Button loading={leave.isPending} onClick={() => leave.mutate(likely)}>
            Continue with {issuer.name}
          </Button>
          {/* Any tenant can choose any label, so the user also sees where the button leads. */}
          <Text size="xs" c="dimmed" ta="center" className="written">
            Signs you in to {likely} at {new URL(issuer.endpoints.authorization_endpoint).host}
          </Text>
        </>
      )}
      <Button variant={issuer ? "subtle" : "default"} onClick={() => setIsTyping(true)}>
        {issuer ? "Use another organization" : "Use your organization's SSO"}
      </Button>
    </Stack>
  );
}
