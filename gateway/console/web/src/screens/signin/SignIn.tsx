import { Button, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { type Kind, signIn } from "../../api/session";
import { Page } from "../../ui/Page";

export default function SignIn({ needs }: { needs: Kind }): ReactNode {
  return (
    <Page title="Sign in">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          signIn(needs, String(new FormData(event.currentTarget).get("token")).trim());
        }}
      >
        <TextInput label="Token" name="token" type="password" />
        <Button type="submit" mt="sm">
          Sign in
        </Button>
      </form>
    </Page>
  );
}
