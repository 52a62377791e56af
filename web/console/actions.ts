// The actions of the console. Each one opens a dialog that shows the equivalent command of `quorate ctl`, and sends
// its request only after the user has confirmed it.
import { html, say } from "../common/page";
import { type Bytes, bytesOf, change, describeError } from "./api";
import {
  type Member,
  members,
  nameOf,
  overview,
  type Problem,
  rangeOfKey,
  rangeOfPrefix,
  requestFor,
  updateOverview,
} from "./cluster";
import { formatKeyCount, hexOf, lineOf, shellWord, textOf } from "./format";
import { button, refresh } from "./view";

interface Action {
  title: string;
  explanation: string;
  verb: string; // the label of the button that confirms
  fields?: HTMLElement[];
  endpoint?: string; // the default is the member that serves the page
  words: () => Bytes[]; // the arguments of `quorate ctl`
  run: () => Promise<string>; // returns the message for the user
}

// The result of the last action.
export const notice = html("div", { class: "notice", role: "status" });

function showNotice(message: string) {
  const close = button(say("Close", "关闭"), () => notice.replaceChildren());
  notice.replaceChildren(html("p", {}, message), close);
}

function commandOf(action: Action): string {
  const flags = [`--endpoints=${action.endpoint ?? location.origin}`];
  if (overview.user) {
    flags.push(`--user=${overview.user}`);
  }
  return ["quorate", "ctl", ...flags.map(bytesOf), ...action.words()].map(shellWord).join(" ");
}

function hintFor(action: Action): string {
  if (action.words().some((word) => word.includes("\0"))) {
    return say(
      "A shell cannot pass the zero byte in this key, so do not run this command.",
      "shell 无法传递这个键中的零字节，请不要运行这条命令。",
    );
  }
  return location.protocol === "https:"
    ? say(
        "Add --cacert, and also --cert and --key if the server requires a certificate.",
        "请加上 --cacert；如果服务器要求客户端证书，还要加上 --cert 和 --key。",
      )
    : "";
}

function ask(action: Action) {
  const command = html("pre", { tabindex: 0 });
  const hint = html("p", { class: "small" });
  const failure = html("p", { class: "violation", role: "alert" });
  const confirm = html("button", { class: "main" }, action.verb);
  function showCommand() {
    command.textContent = commandOf(action);
    hint.textContent = hintFor(action);
  }
  async function submit(event: Event) {
    event.preventDefault();
    confirm.disabled = true;
    failure.textContent = "";
    try {
      const message = await action.run();
      dialog.close();
      showNotice(message);
      await updateOverview().catch(() => {}); // the next refresh shows the error
      refresh();
    } catch (error) {
      failure.textContent = describeError(error);
      confirm.disabled = false;
      if (!dialog.open) {
        showNotice(`${action.title} ${failure.textContent}`);
      }
    }
  }
  const cancel = button(say("Cancel", "取消"), () => dialog.close(), "", "");
  cancel.autofocus = !action.fields;
  const dialog: HTMLDialogElement = html(
    "dialog",
    { "aria-labelledby": "question", onclose: () => dialog.remove() },
    html(
      "form",
      { onsubmit: submit, oninput: showCommand },
      html("h2", { id: "question" }, action.title),
      html("p", {}, action.explanation),
      ...(action.fields ?? []),
      html("div", {}, html("p", { class: "small" }, say("Equivalent command", "等效的命令")), command, hint),
      failure,
      html("div", { class: "buttons" }, cancel, confirm),
    ),
  );
  showCommand();
  notice.replaceChildren();
  document.body.append(dialog);
  dialog.showModal();
}

export const field = (label: string, control: HTMLElement) =>
  html("label", {}, html("span", {}, label), control);
const textInput = (attributes: object) =>
  html("input", { required: true, spellcheck: "false", autocapitalize: "off", ...attributes });

// Returns the operands of a command, preceded by `--` if one of them looks like a flag.
const operands = (...words: Bytes[]) =>
  words.some((word) => word.startsWith("-")) ? ["--", ...words] : words;

// ---- Keys

// Creates a key, or replaces the value of the `existing` one.
export function putKey(existing?: { key: Bytes; value: Bytes; lease?: string }) {
  const keyInput = textInput({});
  const valueInput = html("textarea", { rows: 6, spellcheck: "false" });
  const isText = !existing || bytesOf(textOf(existing.value)) === existing.value;
  valueInput.value = existing && isText ? textOf(existing.value) : "";
  const key = () => existing?.key ?? bytesOf(keyInput.value);
  const keepsLease = Boolean(existing?.lease);
  ask({
    title: existing
      ? say(`Change ${lineOf(key())}?`, `修改 ${lineOf(key())}？`)
      : say("Put a key?", "写入一个键？"),
    explanation: isText
      ? say("This replaces the current value, if the key exists.", "如果这个键已存在，它的当前值会被替换。")
      : say(
          "The current value is binary. The text below replaces it.",
          "当前值是二进制数据，它会被下面的文本替换。",
        ),
    verb: say("Put", "写入"),
    fields: [...(existing ? [] : [field(say("Key", "键"), keyInput)]), field(say("Value", "值"), valueInput)],
    words: () => [
      "put",
      ...(keepsLease ? ["--ignore-lease"] : []),
      ...operands(key(), bytesOf(valueInput.value)),
    ],
    async run() {
      const value = btoa(bytesOf(valueInput.value));
      await change("kv/put", { key: btoa(key()), value, ignore_lease: keepsLease });
      location.hash = `keys/${encodeURIComponent(key())}`;
      return say(`${lineOf(key())} is stored.`, `已写入 ${lineOf(key())}。`);
    },
  });
}

export function deleteKeys(key: Bytes, isPrefix: boolean) {
  ask({
    title: isPrefix
      ? say(`Delete all keys that begin with ${lineOf(key)}?`, `删除所有以 ${lineOf(key)} 开头的键？`)
      : say(`Delete ${lineOf(key)}?`, `删除 ${lineOf(key)}？`),
    explanation: say(
      "Earlier values remain in the history until the next compaction.",
      "旧的值会保留在历史中，直到下一次压缩。",
    ),
    verb: say("Delete", "删除"),
    words: () => ["del", ...(isPrefix ? ["--prefix"] : []), ...operands(key)],
    async run() {
      const range = isPrefix ? rangeOfPrefix(key) : rangeOfKey(key);
      const { deleted } = await change<{ deleted?: string }>("kv/deleterange", requestFor(range));
      const count = formatKeyCount(Number(deleted ?? 0));
      return say(`The store has deleted ${count}.`, `已删除 ${count}。`);
    },
  });
}

// ---- Maintenance

export function compact() {
  const revision = textInput({ type: "number", min: 1, value: overview.revision });
  ask({
    title: say("Compact the history?", "压缩历史？"),
    explanation: say(
      "All members delete the revisions before this one. This cannot be undone, and watches that still need these revisions fail.",
      "所有成员都会删除这个修订号之前的历史。此操作无法撤销，仍需要这些历史的 watch 会失败。",
    ),
    verb: say("Compact", "压缩"),
    fields: [field(say("Revision", "修订号"), revision)],
    words: () => ["compaction", revision.value],
    async run() {
      await change("kv/compaction", { revision: revision.value });
      return say(
        `The history now begins at revision ${revision.value}.`,
        `历史现在从修订号 ${revision.value} 开始。`,
      );
    },
  });
}

export function defragment() {
  const name = nameOf(overview.self);
  ask({
    title: say(`Defragment ${name}?`, `整理 ${name} 的碎片？`),
    explanation: say(
      `${name} frees the disk space of compacted revisions now, and continues to serve clients. To defragment another member, open its console.`,
      `${name} 会立即释放已压缩历史占用的磁盘空间，期间继续处理请求。要整理其他成员，请打开该成员的控制台。`,
    ),
    verb: say("Defragment", "整理碎片"),
    words: () => ["defrag"],
    async run() {
      await change("maintenance/defragment", {});
      return say(`${name} is defragmented.`, `${name} 的碎片已整理完毕。`);
    },
  });
}

export const isAlarm = ({ kind }: Problem) => kind === "NOSPACE" || kind === "CORRUPT";

export function disarm() {
  const alarms = (overview.problems ?? []).filter(isAlarm);
  const kinds = [...new Set(alarms.map(({ kind }) => kind))].join(", ");
  ask({
    title: say(`Disarm all alarms (${kinds})?`, `解除所有告警（${kinds}）？`),
    explanation: say(
      "The cluster accepts requests again. Remove the cause first, or the alarm returns.",
      "集群会重新接受请求。请先排除原因，否则告警会再次出现。",
    ),
    verb: say("Disarm", "解除告警"),
    words: () => ["alarm", "disarm"],
    async run() {
      for (const { kind, member } of alarms) {
        await change("maintenance/alarm", { action: "DEACTIVATE", alarm: kind, memberID: member });
      }
      return say("The alarms are disarmed.", "告警已解除。");
    },
  });
}

// ---- Members

export function moveLeader(id: string) {
  const name = nameOf(id);
  ask({
    title: say(`Transfer leadership to ${name}?`, `把领导权转移给 ${name}？`),
    explanation: say("Writes wait briefly while the leader changes.", "更换领导者期间，写入会短暂等待。"),
    verb: say("Move leadership", "转移领导权"),
    endpoint: members().find(({ member }) => member.ID === overview.leader)?.member.clientURLs?.[0],
    words: () => ["move-leader", hexOf(id)],
    async run() {
      await change("console/move-leader", { targetID: id });
      return say(`${name} is the leader now.`, `${name} 已成为领导者。`);
    },
  });
}

// Returns the flags with which a member that was just added must start.
function startFlags(name: string, added: Member, all: Member[]): string {
  const cluster = all.flatMap(({ ID, name: known, peerURLs }) =>
    peerURLs.map((url) => `${ID === added.ID ? name : (known ?? hexOf(ID))}=${url}`),
  );
  return [
    `--name=${name}`,
    `--initial-advertise-peer-urls=${added.peerURLs}`,
    `--initial-cluster=${cluster}`,
    "--initial-cluster-state=existing",
  ]
    .map((flag) => shellWord(bytesOf(flag)))
    .join(" ");
}

export function addMember() {
  const name = textInput({});
  const urls = textInput({
    placeholder: members()[0].member.peerURLs[0].replace(/\/\/.*/, "//10.0.0.4:2380"),
  });
  const isLearner = html("input", { type: "checkbox", checked: true });
  ask({
    title: say("Add a member?", "添加一个成员？"),
    explanation: say(
      "Add the member first, and then start it. A learner receives the log, but votes only after you have promoted it.",
      "请先添加成员，再启动它。学习者会接收日志，但在被提升之前不参与投票。",
    ),
    verb: say("Add", "添加"),
    fields: [
      field(say("Name", "名称"), name),
      field(say("Peer URLs", "成员间通信的 URL"), urls),
      html("label", { class: "check" }, isLearner, say("Add it as a learner", "作为学习者添加")),
    ],
    words: () => [
      ...["member", "add", bytesOf(`--peer-urls=${urls.value}`)],
      ...(isLearner.checked ? ["--learner"] : []),
      ...operands(bytesOf(name.value)),
    ],
    async run() {
      const request = { peerURLs: urls.value.split(","), isLearner: isLearner.checked };
      const added = await change<{ member: Member; members: Member[] }>("cluster/member/add", request);
      const flags = startFlags(name.value, added.member, added.members);
      return say(
        `${name.value} is added. Start it with its own addresses and these flags:\n${flags}`,
        `已添加 ${name.value}。启动它时，除了它自己的地址，还要加上这些参数：\n${flags}`,
      );
    },
  });
}

export function promoteMember(id: string) {
  const name = nameOf(id);
  ask({
    title: say(`Promote ${name} to a voter?`, `把 ${name} 提升为投票成员？`),
    explanation: say(
      "It then counts toward the quorum. The leader rejects this until the learner has caught up.",
      "提升后它会计入多数派。在学习者追上日志之前，领导者会拒绝提升。",
    ),
    verb: say("Promote", "提升"),
    words: () => ["member", "promote", hexOf(id)],
    async run() {
      await change("cluster/member/promote", { ID: id });
      return say(`${name} is a voter now.`, `${name} 已成为投票成员。`);
    },
  });
}

export function removeMember(id: string) {
  const name = nameOf(id);
  const ownConsole = say(
    " It serves this console, which will stop working.",
    "本控制台由它提供，也会随之停止。",
  );
  ask({
    title: say(`Remove ${name} from the cluster?`, `把 ${name} 移出集群？`),
    explanation:
      say(
        "Its process exits, and it can never start again with the same directory.",
        "它的进程会退出，并且不能再用原来的目录启动。",
      ) + (id === overview.self ? ownConsole : ""),
    verb: say("Remove", "移除"),
    words: () => ["member", "remove", hexOf(id)],
    async run() {
      await change("cluster/member/remove", { ID: id });
      return say(`${name} is removed.`, `已移除 ${name}。`);
    },
  });
}
