import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { Text } from "@mantine/core";
import type { ReactNode } from "react";
import { useCallMutation } from "../api/calls";
import { Dialog } from "./Dialog";
import { useDialog } from "./forms";

interface Props<I extends DescMessage, O extends DescMessage> {
  title: string;
  action: string;
  /** Describes the effect of the action. */
  says?: string;
  danger?: boolean;
  disabled?: boolean;
  method: DescMethodUnary<I, O>;
  request(form: FormData): NoInfer<MessageInitShape<I>>;
  outdates: { name: string };
  onDone?(answer: MessageShape<O>): void;
  children?: ReactNode;
}

/** A dialog, opened with useDialog, that makes one call and closes when it succeeds. */
export function CallDialog<I extends DescMessage, O extends DescMessage>(props: Props<I, O>): ReactNode {
  const { method, request, outdates, onDone, says, children, ...dialog } = props;
  const change = useCallMutation(method, outdates);
  const { close } = useDialog();
  function submit(form: FormData): void {
    // onDone runs even if the dialog was closed meanwhile, because the response may contain a one-time
    // secret.
    change.mutateAsync(request(form), { onSuccess: close }).then(onDone, () => "the dialog shows it");
  }
  return (
    <Dialog {...dialog} change={change} onClose={close} onSubmit={submit}>
      {says && (
        <Text size="sm" className="written">
          {says}
        </Text>
      )}
      {children}
    </Dialog>
  );
}
