import { Stack, TextInput } from "@mantine/core";
import { type ReactNode, useEffect, useState } from "react";
import { Facets } from "../../ui/Facets";
import { useUrlParams } from "../../ui/urlParams";
import { nothingSelected } from "./selection";

/** Narrows the list by a filter expression, which is typed or built from facets. */
export function FilterExpression({ kb, expression }: { kb: string; expression: string }): ReactNode {
  const [, change] = useUrlParams();
  const show = (filter: string): void => change({ ...nothingSelected, at: "", filter });
  const [typed, setTyped] = useState(expression);
  useEffect(() => setTyped(expression), [expression]);
  return (
    <Stack gap={4}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          show(typed);
        }}
      >
        <TextInput
          size="xs"
          aria-label="Filter expression"
          placeholder='Filter expression, such as metadata.tags = "ops". Press Enter to apply it.'
          maxLength={4096}
          value={typed}
          onChange={({ target }) => setTyped(target.value)}
        />
      </form>
      <Facets kb={kb} filter={expression} onFilter={show} />
    </Stack>
  );
}
