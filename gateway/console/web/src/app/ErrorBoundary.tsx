import { Button, Text } from "@mantine/core";
import { Component, type ReactNode } from "react";
import { isServerReachable, waitForServer } from "../api/connection";
import { Page } from "../ui/Page";

interface Props {
  at: string;
  children: ReactNode;
}

/**
 * Replaces a screen that threw. Usually its script failed to load, because the server is down or was
 * upgraded.
 */
export class ErrorBoundary extends Component<Props, { failed: boolean }> {
  override state = { failed: false };

  static getDerivedStateFromError(): { failed: boolean } {
    return { failed: true };
  }

  override async componentDidCatch(): Promise<void> {
    if (!(await isServerReachable())) {
      await waitForServer();
      // Browsers do not retry a failed module import, so reload the page.
      if (this.state.failed) {
        location.reload();
      }
    }
  }

  override componentDidUpdate(before: Props, was: { failed: boolean }): void {
    if (was.failed && before.at !== this.props.at) {
      this.setState({ failed: false });
    }
  }

  override render(): ReactNode {
    if (!this.state.failed) {
      return this.props.children;
    }
    return (
      <Page title="This page failed to load" actions={<Button onClick={() => location.reload()}>Reload</Button>}>
        <Text>The server may be unavailable, or it may have been upgraded.</Text>
      </Page>
    );
  }
}
