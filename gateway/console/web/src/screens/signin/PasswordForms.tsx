import { Button, PasswordInput, Stack, TextInput } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { fieldValue } from "../../ui/forms";
import { rememberedTenant } from "./methods";
import type { Credentials } from "./passwordSessions";

interface FormProps {
  action: string;
  busy: boolean;
  onSubmit(form: FormData): void;
  children: ReactNode;
}

/** A form with one wide button. Its method keeps a password out of the URL if the script fails. */
export function PasswordForm({ action, busy, onSubmit, children }: FormProps): ReactNode {
  return (
    <form
      method="post"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit(new FormData(event.currentTarget));
      }}
    >
      <Stack gap="sm">
        {children}
        <Button type="submit" fullWidth loading={busy}>
          {action}
        </Button>
      </Stack>
    </form>
  );
}

/** Returns a password exactly as it was typed. */
export function passwordValue(form: FormData, name: string): string {
  return String(form.get(name) ?? "");
}

const passwordProps = {
  required: true,
  withAsterisk: false,
  maxLength: 256,
  visibilityToggleButtonProps: { "aria-label": "Show or hide" },
};

export function CurrentPasswordField({ label }: { label: string }): ReactNode {
  return <PasswordInput {...passwordProps} name="password" label={label} autoComplete="current-password" />;
}

/** The fields of a new password, which is named "new". The address lets a password manager save it. */
export function NewPasswordFields({ email }: { email: string }): ReactNode {
  const [first, setFirst] = useState("");
  const [second, setSecond] = useState("");
  const problem = first === second ? "" : "The passwords differ.";

  return (
    <>
      <input hidden readOnly autoComplete="username" value={email} />
      <PasswordInput
        {...passwordProps}
        name="new"
        label="New password"
        description="At least 12 characters. Several unrelated words work well."
        autoComplete="new-password"
        onChange={({ target }) => setFirst(target.value)}
      />
      <PasswordInput
        {...passwordProps}
        ref={(input) => input?.setCustomValidity(problem)}
        label="Repeat password"
        autoComplete="new-password"
        onChange={({ target }) => setSecond(target.value)}
      />
    </>
  );
}

interface SignInProps {
  defaultTenant: string;
  busy: boolean;
  onSubmit(credentials: Credentials): void;
}

export function PasswordSignIn({ defaultTenant, busy, onSubmit }: SignInProps): ReactNode {
  const tenant = new URLSearchParams(location.search).get("tenant") ?? rememberedTenant() ?? defaultTenant;
  return (
    <PasswordForm
      action="Sign in with password"
      busy={busy}
      onSubmit={(form) =>
        onSubmit({
          tenant: fieldValue(form, "tenant").toLowerCase(),
          email: fieldValue(form, "email"),
          password: passwordValue(form, "password"),
        })
      }
    >
      <TextInput
        name="tenant"
        label="Organization"
        description="Its short name in Granary. Your admin knows it."
        defaultValue={tenant}
        autoCapitalize="none"
        required
        withAsterisk={false}
        maxLength={63}
      />
      <TextInput
        name="email"
        type="email"
        label="Email address"
        autoComplete="username"
        required
        withAsterisk={false}
      />
      <CurrentPasswordField label="Password" />
    </PasswordForm>
  );
}
