import { Textarea, type TextareaProps } from "@mantine/core";
import type { KeyboardEvent, ReactNode } from "react";
import { excessOf, isSendKey } from "../../text/question";
import { count } from "../../ui/format";

interface Props extends TextareaProps {
  text: string;
  onText(text: string): void;
  onSend(event: KeyboardEvent): void;
}

/** A field that grows with its question, says when that is too long, and sends it on Enter. */
export function QuestionField({ text, onText, onSend, ...props }: Props): ReactNode {
  const excess = excessOf(text.trim());
  return (
    <Textarea
      size="md"
      autosize
      minRows={2}
      maxRows={7}
      dir="auto"
      value={text}
      error={excess > 0 && `This text is ${count(excess, "character")} too long. Shorten it to send it.`}
      errorProps={{ role: "alert" }}
      onChange={(event) => onText(event.target.value)}
      onKeyDown={(event) => isSendKey(event.nativeEvent) && onSend(event)}
      {...props}
    />
  );
}
