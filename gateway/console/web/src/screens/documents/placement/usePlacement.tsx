import { errorOf } from "@granary/errors";
import { Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { waitForServer } from "../../../api/connection";
import { ErrorAlert } from "../../../ui/QueryResult";
import type { PickedFile } from "../filePicker";
import { isOutage } from "../uploadQueue";
import { ConflictDialog } from "./ConflictDialog";
import type { PlacedFile } from "./namesakes";
import { announcePlaced, type Plan, planUpload } from "./plan";

interface Batch {
  folder: string;
  files: PickedFile[];
  /** Receives the files with their places, unless the user cancels. */
  send(files: PlacedFile[]): void;
}

interface Placed {
  batch: Batch;
  files: PlacedFile[];
}

/** Decides which document each picked file becomes, and asks if its name exists. The caller renders `prompt`. */
export function usePlacement(kb: string, hasRule = false): { place(batch: Batch): void; prompt: ReactNode } {
  const [questions, setQuestions] = useState<{ plan: Plan; batch: Batch }[]>([]);
  const [answered, setAnswered] = useState(0);
  const start = useMutation({
    mutationFn: ({ files }: Placed) => untilReachable(() => announcePlaced(kb, files)),
    onSuccess: (_, { batch, files }) => batch.send(files),
  });
  const check = useMutation({
    mutationFn: ({ folder, files }: Batch) => untilReachable(() => planUpload(kb, folder, files)),
    onSuccess(plan, batch) {
      if (plan.conflicts.length === 0) {
        start.mutate({ batch, files: plan.ready });
      } else {
        setQuestions((earlier) => [...earlier, { plan, batch }]);
      }
    },
  });

  const question = questions[answered];
  const next = () => setAnswered(answered + 1);
  const prompt = (
    <>
      {(check.isPending || start.isPending) && (
        <Text size="sm" role="status">
          Checking for existing names…
        </Text>
      )}
      {check.isError && <ErrorAlert error={check.error} retry={() => check.mutate(check.variables)} />}
      {start.isError && <ErrorAlert error={start.error} retry={() => start.mutate(start.variables)} />}
      {question && (
        <ConflictDialog
          key={answered}
          kb={kb}
          plan={question.plan}
          hasRule={hasRule}
          onDecide={(files) => {
            start.mutate({ batch: question.batch, files });
            next();
          }}
          onClose={next}
        />
      )}
    </>
  );
  return { place: check.mutate, prompt };
}

/** Files that are dropped during an outage wait for the server, as those in the upload queue do. */
async function untilReachable<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (thrown) {
      if (!isOutage(errorOf(thrown))) {
        throw thrown;
      }
      await waitForServer();
    }
  }
}
