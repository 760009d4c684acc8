import { Button, Group, Modal, Stack } from "@mantine/core";
import { type ReactNode, useEffect, useState } from "react";
import { ErrorAlert } from "./QueryResult";

interface Props {
  title: string;
  /** The label of the submit button. */
  action: string;
  /** Marks the action as irreversible. */
  danger?: boolean;
  disabled?: boolean;
  size?: "lg";
  /** The result of useCallMutation or useMutation. */
  change: { isPending: boolean; error: unknown };
  onSubmit(form: FormData): void;
  onClose(): void;
  children: ReactNode;
}

/** A modal form or confirmation. It is open while it is mounted. */
export function Dialog(props: Props): ReactNode {
  const { title, action, danger, disabled, size, change, onSubmit, onClose, children } = props;
  const [opener] = useState(document.activeElement as HTMLElement | null);
  useEffect(() => () => opener?.focus(), [opener]);
  return (
    <Modal opened size={size} title={<b className="written">{title}</b>} onClose={onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          onSubmit(new FormData(event.currentTarget));
        }}
      >
        <Stack gap="sm">
          {children}
          <ErrorAlert error={change.error} />
          <Group justify="end" gap="xs">
            <Button variant="default" onClick={onClose}>
              Cancel
            </Button>
            <Button type="submit" color={danger ? "red" : undefined} disabled={disabled} loading={change.isPending}>
              {action}
            </Button>
          </Group>
        </Stack>
      </form>
    </Modal>
  );
}
