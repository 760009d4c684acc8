import { Button, Group, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { Account } from "@v1/account_pb";
import type { ReactNode } from "react";
import { Dialog } from "../../ui/Dialog";
import { count } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { CurrentPasswordField, passwordValue } from "./PasswordForms";
import { changeSecondFactor, prepareSecondFactor } from "./passwordSessions";
import { CodeField, codeFieldsOf, SetupFields } from "./SecondStep";

interface Props {
  tenant: string;
  account: Account;
}

/** The part of the Account screen in which a member manages their second factor. */
export function SecondFactor(props: Props): ReactNode {
  const { hasSecondFactor, recoveryCodesLeft, secondFactorRequired } = props.account;
  const { dialog, open } = useDialog();
  const about = hasSecondFactor
    ? `You sign in with a code from your authenticator app. You have ${count(recoveryCodesLeft, "recovery code")} left.`
    : "With a second factor, somebody who learns your password still cannot sign in.";

  return (
    <Section title="Second factor" about={about}>
      <Group gap="xs">
        <Button variant={hasSecondFactor ? "default" : "filled"} onClick={() => open("set-up")}>
          {hasSecondFactor ? "Replace the app" : "Set up a second factor"}
        </Button>
        {hasSecondFactor && (
          <Button variant="default" onClick={() => open("recovery-codes")}>
            New recovery codes
          </Button>
        )}
        {hasSecondFactor && !secondFactorRequired && (
          <Button variant="default" onClick={() => open("turn-off")}>
            Turn off
          </Button>
        )}
      </Group>

      {dialog === "set-up" && <SetUp {...props} />}
      {dialog === "recovery-codes" && <Change {...props} removes={false} />}
      {dialog === "turn-off" && <Change {...props} removes />}
    </Section>
  );
}

/** Asks for the password, and then shows the new key. */
function SetUp({ tenant, account: { email, hasSecondFactor } }: Props): ReactNode {
  const { close } = useDialog();
  const prepare = useMutation({
    async mutationFn(form: FormData) {
      const credentials = { tenant, email, password: passwordValue(form, "password") };
      return { credentials, setup: await prepareSecondFactor(credentials) };
    },
  });
  const confirm = useMutation({
    async mutationFn(form: FormData) {
      if (prepare.data) {
        await changeSecondFactor(prepare.data.credentials, codeFieldsOf(form, prepare.data.setup));
        close();
      }
    },
  });

  const step = prepare.data ? confirm : prepare;
  return (
    <Dialog title="Set up a second factor" action="Continue" change={step} onSubmit={step.mutate} onClose={close}>
      {!prepare.data && <Text size="sm">This ends your other sessions, and disconnects your connected apps.</Text>}
      {prepare.data ? <SetupFields setup={prepare.data.setup} /> : <CurrentPasswordField label="Your password" />}
      {prepare.data && hasSecondFactor && <CodeField label="Code for your previous key" />}
    </Dialog>
  );
}

/** Removes the second factor, or replaces its recovery codes. */
function Change({ tenant, account: { email }, removes }: Props & { removes: boolean }): ReactNode {
  const { close } = useDialog();
  const change = useMutation({
    async mutationFn(form: FormData) {
      const credentials = { tenant, email, password: passwordValue(form, "password") };
      const fields = codeFieldsOf(form);
      await changeSecondFactor(
        credentials,
        removes ? { ...fields, remove: true } : { ...fields, newRecoveryCodes: true },
      );
      close();
    },
  });

  return (
    <Dialog
      title={removes ? "Turn off your second factor?" : "Replace your recovery codes?"}
      action={removes ? "Turn off" : "Replace"}
      danger={removes}
      change={change}
      onSubmit={change.mutate}
      onClose={close}
    >
      <Text size="sm">Your present recovery codes stop working, and your other sessions end.</Text>
      <CurrentPasswordField label="Your password" />
      <CodeField />
    </Dialog>
  );
}
