import { Anchor, Button, Code, Paper, Text, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { fieldValue } from "../../ui/forms";
import { Page } from "../../ui/Page";
import { ErrorAlert } from "../../ui/QueryResult";
import { PasswordForm } from "./PasswordForms";
import type { CodeFields, Setup, Unfinished } from "./passwordSessions";

/** Asks for the code of a sign-in whose password was right. It leaves the URL alone. */
export function SecondStep({ attempt, setup, onBack }: Unfinished & { onBack(): void }): ReactNode {
  const send = useMutation({ mutationFn: (form: FormData) => attempt.send(codeFieldsOf(form, setup)) });
  return (
    <Page
      title={setup ? "Set up a second factor" : "Enter your code"}
      about={setup && "Your organization requires a code from an authenticator app with your password."}
    >
      <ErrorAlert error={send.error} />
      <Paper p="lg">
        <PasswordForm action="Continue" busy={send.isPending} onSubmit={send.mutate}>
          {setup ? <SetupFields setup={setup} /> : <CodeField autoFocus />}
        </PasswordForm>
      </Paper>
      {!setup && (
        <Text size="xs" c="dimmed" ta="center">
          Lost the app and your recovery codes? Ask an admin to reset your second factor.
        </Text>
      )}
      <Button variant="subtle" onClick={onBack}>
        Back
      </Button>
    </Page>
  );
}

/** Reads CodeField and SetupFields. */
export function codeFieldsOf(form: FormData, setup?: Setup): CodeFields {
  return {
    code: fieldValue(form, "code"),
    newSecondFactor: setup && { id: setup.id, code: fieldValue(form, "newCode") },
  };
}

const codeProps = {
  required: true,
  withAsterisk: false,
  maxLength: 64,
  autoComplete: "one-time-code",
  autoCapitalize: "none",
  spellCheck: false,
};

/** The code of the second factor that the member has. */
export function CodeField({ label = "Code", autoFocus }: { label?: string; autoFocus?: boolean }): ReactNode {
  return (
    <TextInput
      {...codeProps}
      name="code"
      label={label}
      description="From your authenticator app, or a recovery code"
      autoFocus={autoFocus}
    />
  );
}

/** Shows a new key, and asks for its first code. */
export function SetupFields({ setup }: { setup: Setup }): ReactNode {
  return (
    <>
      <Text size="sm">Scan this QR code with an authenticator app.</Text>
      <img
        src={`data:image/png;base64,${setup.qrCode}`}
        alt="QR code of the new key"
        width={232}
        height={232}
        style={{ alignSelf: "center" }}
      />
      <Text size="sm">
        Or{" "}
        <Anchor href={setup.uri} inherit underline="always">
          open the app on this device
        </Anchor>
        , or type this key into it:
      </Text>
      <Code block ta="center" className="written">
        {setup.secret.replace(/.{4}(?!$)/g, "$& ")}
      </Code>
      <TextInput {...codeProps} name="newCode" label="Code for the new key" inputMode="numeric" />
    </>
  );
}
