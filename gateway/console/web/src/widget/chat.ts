import { answerText, timeZone } from "../text/answer";
import { element, fill } from "../text/dom";
import { excessOf, isSendKey } from "../text/question";
import { button, type Context, icon, iconButton } from "./parts";
import type { SavedConversation } from "./saved";
import { type AskResponse, Turn } from "./turn";

/** The response of GetAssistant. */
export interface Assistant {
  displayName?: string;
  greeting?: string;
  starterQuestions?: string[];
  research?: boolean;
  answerLog?: string;
}

const historyTurns = 20;

/** The conversation and the field for the next question. */
export class ChatView {
  readonly root: HTMLElement;
  readonly input: HTMLTextAreaElement;
  private readonly log: HTMLElement;
  private turns: Turn[] = [];
  private sendsNewFields = true;
  private running = new AbortController();
  private owner?: string;
  private assistant: Assistant = {};
  private readonly research = element("input", { type: "checkbox", role: "switch" });
  private readonly tooLong = element("p", { className: "too-long", role: "alert", hidden: true });
  private readonly logNotice = element("p", { className: "log-notice", role: "note", hidden: true });

  constructor(
    private readonly context: Context,
    private readonly saved: SavedConversation,
  ) {
    const { labels } = context;
    const send = (event: Event): void => {
      event.preventDefault();
      const question = this.input.value.trim();
      if (question && excessOf(question) === 0) {
        void this.ask(question);
        this.input.value = "";
      }
    };
    this.input = element("textarea", {
      ariaLabel: labels.question,
      placeholder: labels.question,
      rows: 1,
      dir: "auto",
      oninput: () => this.checkLength(),
      onkeydown: (event) => {
        if (isSendKey(event)) send(event);
      },
    });
    const control = (name: "restart" | "stop", label: string, act: () => void): HTMLElement => {
      const control = iconButton(name, label, () => {
        act();
        this.input.focus(); // the control is about to be hidden
      });
      control.classList.add(name);
      return control;
    };
    const form = element(
      "form",
      { className: "field", onsubmit: send },
      this.input,
      control("restart", labels.newChat, () => this.clear()),
      control("stop", labels.stop, () => this.stop()),
      element("button", { className: "icon primary", ariaLabel: labels.send }, icon("send")),
    );
    this.log = element("div", { className: "scroll", role: "log", ariaLabel: labels.chat, tabIndex: 0 });
    this.root = element("div", { className: "view chat" }, this.log, this.tooLong, form, this.logNotice);
    this.welcome();
  }

  /** Says so if the question is too long to send. Cutting it would change its meaning unnoticed. */
  private checkLength(): void {
    const excess = excessOf(this.input.value.trim());
    this.tooLong.hidden = excess === 0;
    this.tooLong.textContent = `${this.context.labels.tooLong} ${excess}`;
    this.input.ariaInvalid = String(excess > 0);
  }

  stop(): void {
    this.running.abort();
  }

  /** Restores the saved conversation, once it is known whose chat this is. */
  resume(owner: string): void {
    if (this.owner) return;
    this.owner = owner;
    const saved = this.saved.load();
    const earlier = saved?.owner === owner ? saved.exchanges.map((each) => new Turn(this.context, each)) : [];
    for (const turn of earlier) turn.finish();
    this.turns.unshift(...earlier);
    if (earlier.length > 0) fill(this.log, ...this.turns.map(({ root }) => root));
    this.save();
    this.scrollToLatest();
  }

  configure(assistant: Assistant): void {
    this.assistant = assistant;
    this.research.defaultChecked = assistant.research ?? false;
    if (this.turns.length === 0) this.welcome();

    const { logNamed, logAnonymous } = this.context.labels;
    this.logNotice.hidden = !assistant.answerLog;
    this.logNotice.textContent = assistant.answerLog === "ANSWER_LOG_NAMED" ? logNamed : logAnonymous;
  }

  /** Takes over a query of the search, which has no notice of the log. If there is a log, the user sends it. */
  adopt(question: string): void {
    if (this.assistant.answerLog) this.input.value = question;
    else void this.ask(question);
  }

  offerResearch(): void {
    this.root.append(element("label", { className: "research" }, this.research, this.context.labels.research));
  }

  scrollToLatest(): void {
    this.log.scrollTop = this.turns.at(-1)?.root.offsetTop ?? 0;
  }

  async ask(question: string): Promise<void> {
    this.stop();
    this.running = new AbortController();
    const { signal } = this.running;
    const turn = this.addTurn(question);
    const announcedLog = this.assistant.answerLog ?? "ANSWER_LOG_OFF"; // the server logs no more than the notice says
    try {
      const scope = await this.context.scope();
      const history = this.turns
        .slice(-historyTurns - 1, -1)
        .map((earlier) => earlier.kept())
        .map(({ question, statements }) => ({ question, answer: answerText(statements) }));
      // An untouched switch leaves the choice to the knowledge base's setting.
      const research = this.research.checked === this.research.defaultChecked ? undefined : this.research.checked;
      const newFields = this.sendsNewFields && { repeatFound: true, withAnswerToken: true, announcedLog };
      const updates = { steps: true, progress: true, wait: true, ...newFields };
      const request = { ...scope, ...updates, question, history, research, timeZone: timeZone() };
      for await (const message of this.context.api.stream<AskResponse>("AskService/Ask", request, signal)) {
        turn.receive(message);
        this.save();
      }
    } catch (error) {
      if (signal.aborted) return turn.finish();
      turn.fail(error, () => void this.ask(question));

      // During a rolling upgrade, a node of 0.7.0 rejects the first of the new fields.
      if (this.sendsNewFields && String(error).includes("repeatFound")) {
        this.sendsNewFields = false;
        await this.ask(question);
        this.sendsNewFields = true; // after the upgrade, a question without announcedLog could be logged unannounced
      }
    }
  }

  private addTurn(question: string): Turn {
    const turn = new Turn(this.context, { question, statements: [], hits: [] });
    this.turns = [...this.turns.filter(({ failed }) => !failed), turn];
    // Earlier turns stay in place, or a screen reader would read them again.
    for (const child of [...this.log.children]) {
      if (child.matches(":focus-within")) this.input.focus();
      if (!this.turns.some(({ root }) => root === child)) child.remove();
    }
    this.log.append(turn.root);
    this.scrollToLatest();
    return turn;
  }

  private save(): void {
    const { owner } = this;
    if (owner)
      this.saved.save({
        owner,
        hidden: Boolean(this.root.hidden),
        exchanges: this.turns.slice(-historyTurns).map((turn) => turn.kept()),
      });
  }

  private clear(): void {
    this.stop();
    this.turns = [];
    this.save();
    this.welcome();
  }

  private welcome(): void {
    const { greeting, starterQuestions = [] } = this.assistant;
    const welcome = greeting && element("b", { dir: "auto" }, greeting);
    fill(
      this.log,
      element("p", { className: "hint" }, icon("chat"), welcome, this.context.labels.chatHint),
      ...starterQuestions.map((question) => button("source", () => void this.ask(question), question)),
    );
  }
}
