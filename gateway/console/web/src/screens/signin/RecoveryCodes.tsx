import { Button, Group, Modal, Stack, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { recoveryCodes } from "../../api/session";
import { Copyable } from "../../ui/Copyable";
import { saveFile } from "../../ui/saveFile";

/** Shows new recovery codes over any screen. Only its button closes it, because they are shown once. */
export default function RecoveryCodes({ codes }: { codes: string[] }): ReactNode {
  const text = codes.join("\n");
  return (
    <Modal opened title={<b>Save your recovery codes</b>} withCloseButton={false} onClose={() => undefined}>
      <Stack gap="sm">
        <Text size="sm">
          If you lose your authenticator app, each of these codes signs you in once. Keep them in a safe place. They are
          not shown again.
        </Text>
        <Copyable label="Recovery codes" text={text} />
        <Group justify="end" gap="xs">
          <Button variant="default" onClick={() => saveFile("granary-recovery-codes.txt", `${text}\n`)}>
            Download
          </Button>
          <Button onClick={() => recoveryCodes.set([])}>I have saved them</Button>
        </Group>
      </Stack>
    </Modal>
  );
}
