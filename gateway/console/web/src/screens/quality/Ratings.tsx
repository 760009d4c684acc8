import { Group, Paper, Progress, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { count } from "../../ui/format";

const total = (ratings: number[]): number => ratings.reduce((sum, n) => sum + n, 0);

/** Formats the mean of a histogram of ratings from 1 to 5. */
export function meanRating(ratings: number[]): string {
  return total(ratings) ? `${(total(ratings.map((n, i) => n * (i + 1))) / total(ratings)).toFixed(1)} of 5` : "–";
}

export function ratingColour(rating: number): string {
  return ["red", "red", "yellow"][rating - 1] ?? "teal";
}

/** Shows the distribution of ratings, if there are any. */
export function Ratings({ ratings }: { ratings: number[] }): ReactNode {
  const all = total(ratings);
  if (!all) {
    return null;
  }
  return (
    <Paper p="md">
      <Group gap="xl">
        <div>
          <Text fz={24} fw={650}>
            {meanRating(ratings)}
          </Text>
          <Text size="sm" c="dimmed">
            {count(all, "rating")}
          </Text>
        </div>
        <div style={{ flex: 1, maxWidth: 480 }}>
          {ratings
            .map((n, i) => ({ n, rating: i + 1 }))
            .reverse()
            .map(({ n, rating }) => (
              <Group key={rating} gap="xs">
                <Text size="xs">{rating}</Text>
                <Progress
                  flex={1}
                  aria-label={`Rated ${rating}`}
                  value={Math.round((100 * n) / all)}
                  color={`var(--mantine-color-${ratingColour(rating)}-text)`}
                />
                <Text size="xs" c="dimmed" w={44}>
                  {count(n)}×
                </Text>
              </Group>
            ))}
        </div>
      </Group>
    </Paper>
  );
}
