// The tab "Overview": the health, the members, the leader changes and the charts.
import { classOfTerm, html, say } from "../common/page";
import * as actions from "./actions";
import { charts, lanes } from "./charts";
import {
  isDown,
  type Member,
  members,
  nameOf,
  overview,
  overviewTime,
  type Problem,
  type Report,
} from "./cluster";
import { formatBytes, formatDuration, formatKeyCount, formatNumber, formatTime, hexOf } from "./format";
import { button, note, table, type View } from "./view";

function describeExpiry(id: string | undefined, name: string): string {
  const report = overview.members?.find((each) => each.member.ID === id)?.report;
  const { port, is_ca: isCa, remaining = 0 } = report?.expiring_certificate ?? { port: "" };
  const subject = say(
    `The ${port} ${isCa ? "CA" : "certificate"} of ${name}`,
    `${name} 的${port === "peer" ? "对等" : "客户端"}${isCa ? " CA " : ""}证书`,
  );
  const time = formatDuration(remaining);
  return remaining < 0
    ? subject + say(" has expired.", "已过期。")
    : subject + say(` expires in ${time}.`, `将在 ${time}后过期。`);
}

// Returns a problem and its remedy.
function describeProblem({ kind, member, peer_url: url }: Problem): [string, string] {
  const name = nameOf(member ?? "0");
  const id = hexOf(member ?? "0");
  const texts: Record<string, [string, string]> = {
    NO_QUORUM: [
      say("There is no quorum, so reads and writes fail.", "没有达到法定人数，读写都会失败。"),
      say(
        "Start or reconnect the missing voters. If their data is lost, follow “Quorum loss” in the troubleshooting guide.",
        "请启动缺席的投票成员，或恢复与它们的连接。如果它们的数据已丢失，请按照故障排查指南中的“Quorum loss”一节操作。",
      ),
    ],
    NO_LEADER: [
      say("There is no leader, so writes fail.", "没有领导者，写入会失败。"),
      say(
        "If this persists, check the voters' logs and the network between them.",
        "如果持续如此，请检查各投票成员的日志，以及它们之间的网络。",
      ),
    ],
    CORRUPT: [
      say(
        `The CORRUPT alarm blocks all keys: the keys of ${name} differ from the leader's.`,
        `CORRUPT 告警阻止了所有键的读写：${name} 的键与领导者的不一致。`,
      ),
      say(
        "Compare the members with “quorate ctl endpoint hashkv --cluster”, replace the wrong one, and then disarm the alarm.",
        "请用“quorate ctl endpoint hashkv --cluster”比较各成员，替换出错的成员，然后解除告警。",
      ),
    ],
    NOSPACE: [
      say(
        "The NOSPACE alarm blocks all puts: the store has reached its quota, or its key index has filled the memory.",
        "NOSPACE 告警阻止了写入：存储已达到配额，或其索引已占满内存。",
      ),
      say(
        "Delete keys, compact the history, or add disk space or memory. The alarm then clears automatically. With --quota-backend-bytes, you must disarm it.",
        "请删除一些键并压缩历史，或扩容磁盘或内存，告警随后会自动解除。如果设置了 --quota-backend-bytes，则需要手动解除。",
      ),
    ],
    QUOTA_NEARLY_USED: [
      say("The store uses more than 80\u00a0% of its quota.", "存储已用掉配额的 80% 以上。"),
      say(
        "Compact the history, grow the disks, or raise --quota-backend-bytes if it is set.",
        "请压缩历史，扩容磁盘，或调高已设置的 --quota-backend-bytes。",
      ),
    ],
    NOT_STARTED: [
      say(`${name} was added, but has not started.`, `${name} 已添加，但还没有启动。`),
      isDown() ? say("Start it.", "请启动它。") : say("Start it, or remove it.", "请启动它，或把它移除。"),
    ],
    UNREACHABLE: [
      say(`${name} is not responding.`, `${name} 没有响应。`),
      say("Check its process and its network.", "请检查它的进程和网络。") +
        (isDown()
          ? ""
          : say(
              " If it has lost its data, remove it and add a new member.",
              "如果它的数据已丢失，请移除它并添加新成员。",
            )),
    ],
    DISK_FULL: [
      say(`The disk of ${name} is full.`, `${name} 的磁盘已满。`),
      say("Free up space, and the member resumes automatically.", "释放一些空间后，它会自动恢复。"),
    ],
    STOPPED: [
      say(`${name} has stopped its replica.`, `${name} 的副本已停止。`),
      say("See its log for the reason and the fix.", "它的日志中写明了原因和解决办法。"),
    ],
    STORE_FAULTY: [
      say(
        `The store of ${name} is damaged, or differs from another one.`,
        `${name} 的存储已损坏，或与其他成员不一致。`,
      ),
      say(
        "Start all members. If the others form a healthy majority, the faulty member repairs itself.",
        "请启动所有成员。只要其余成员构成健康的多数，出错的成员就会自动修复。",
      ),
    ],
    STORE_UNDER_REPAIR: [
      say(`${name} is fetching a new store.`, `${name} 正在获取新的存储。`),
      say("Keep the other members running.", "请保持其他成员运行。"),
    ],
    DISK_LOW: [
      say(`The disk of ${name} is low on space.`, `${name} 的磁盘空间不足。`),
      say("Grow it, or free up space.", "请扩容磁盘，或释放一些空间。"),
    ],
    MEMORY_LOW: [
      say(`The key index of ${name} is outgrowing its memory budget.`, `${name} 的索引即将超出内存预算。`),
      say("Compact the history, or add memory.", "请压缩历史，或增加内存。"),
    ],
    CERTIFICATE_EXPIRING: [
      describeExpiry(member, name),
      say("Renew it; new connections will fail once it expires.", "请续期，过期后将无法建立新连接。"),
    ],
    UNREGISTERED_PEER_URL: [
      say(
        `${name} was rejected because its peer URL ${url} is not registered.`,
        `${name} 被拒绝连接，因为它的对等地址 ${url} 没有登记。`,
      ),
      say(
        `That server may be a copy of ${name}; if so, stop it. If it is the real member, run “quorate ctl member update ${id} --peer-urls ${url}”. With TLS, it needs a certificate for this address. Without a quorum, first restart all members with this flag (comma-separated for several members): --accept-peer-url=${id}=${url}`,
        `该服务器可能是 ${name} 的克隆，如果是，请停止它。如果它确实是该成员，请运行“quorate ctl member update ${id} --peer-urls ${url}”。使用 TLS 时，它的证书必须包含这个地址。没有法定人数时，请先用这个参数重启所有成员（多个值用逗号连接）：--accept-peer-url=${id}=${url}`,
      ),
    ],
  };
  return texts[kind];
}

// All actions need a quorum.
const mayAdminister = () => overview.is_administrator && !isDown();

function headline() {
  const { voters, answering_voters: answering = 0, problems } = overview;
  if (isDown()) {
    return say(
      `The cluster is down: ${answering} of ${voters} voters ${answering === 1 ? "answers" : "answer"}.`,
      `集群已停止服务：${voters} 个投票成员中只有 ${answering} 个有响应。`,
    );
  }
  return problems
    ? say("The cluster needs attention. ", "集群有问题需要处理。")
    : say("The cluster is healthy. ", "集群运行正常。");
}

function health() {
  const problems = overview.problems ?? [];
  const leader = overview.leader && nameOf(overview.leader);
  const quota = overview.quota ? say(" of ", "，配额 ") + formatBytes(overview.quota) : "";
  const facts = [
    formatKeyCount(Number(overview.keys ?? 0)),
    formatBytes(overview.store_bytes) + quota,
    say("revision ", "修订号 ") + formatNumber(overview.revision),
    overview.compacted && say("history since ", "历史起点 ") + formatNumber(overview.compacted),
    say("cluster version ", "集群版本 ") + overview.cluster_version,
  ];
  const items = problems.map((problem) => {
    const [text, remedy] = describeProblem(problem);
    const mayDisarm = actions.isAlarm(problem) && overview.is_administrator;
    const disarm = mayDisarm && button(say("Disarm", "解除告警"), actions.disarm, "", "");
    return html("li", {}, html("b", { class: "violation" }, text), " ", remedy, " ", disarm);
  });
  return html(
    "section",
    { class: "health" },
    html(
      "h1",
      {},
      headline(),
      leader &&
        say(
          `${leader} leads term\u00a0${overview.term}.`,
          `${leader} 是任期\u00a0${overview.term} 的领导者。`,
        ),
    ),
    note(facts.filter(Boolean).join(" · ")),
    html("ul", { class: "problems", "aria-live": "polite" }, ...items),
  );
}

// Returns the name of the member, as a link to its own console if it has an address for browsers.
function memberName({ ID, clientURLs }: Member) {
  const url = ID !== overview.self && clientURLs?.find((each) => /^https?:\/\//.test(each));
  return url ? html("a", { href: `${url.replace(/\/$/, "")}/console` }, nameOf(ID)) : nameOf(ID);
}

function memberActions({ ID, isLearner }: Member, report?: Report) {
  const mayLead = report && !isLearner && overview.leader && ID !== overview.leader;
  // The id is part of the cell, because two members may have the same name.
  return html(
    "td",
    { class: "actions", "data-id": ID },
    mayLead && button(say("Make leader", "设为领导者"), () => actions.moveLeader(ID), nameOf(ID)),
    isLearner && button(say("Promote", "提升"), () => actions.promoteMember(ID), nameOf(ID)),
    members().length > 1 && button(say("Remove", "移除"), () => actions.removeMember(ID), nameOf(ID)),
  );
}

function memberRow({ member, report }: { member: Member; report?: Report }) {
  const roles = {
    silent: say("no answer", "无响应"),
    leader: say("leader", "领导者"),
    learner: say("learner", "学习者"),
    follower: say("follower", "跟随者"),
  };
  const otherRole = member.isLearner ? "learner" : "follower";
  const role = !report ? "silent" : member.ID === overview.leader ? "leader" : otherRole;
  const lag = members().find((each) => each.member.ID === overview.leader)?.report?.lags?.[member.ID];
  const cell = (text: string | undefined, look = "") => html("td", { class: look }, text ?? "–");
  return html(
    "tr",
    {},
    html(
      "th",
      { scope: "row", title: `${hexOf(member.ID)}\n${member.peerURLs}` },
      html("i", { class: `role ${role} ${classOfTerm(Number(report?.term ?? 0))}` }),
      memberName(member),
      member.ID === overview.self && html("span", { class: "small" }, say(" (this one)", "（当前）")),
    ),
    cell(roles[role], report ? "" : "violation"),
    cell(report?.term),
    cell(report && formatNumber(report.applied)),
    cell(lag && formatNumber(lag)),
    cell(report && `${report.version} (etcd ${report.etcd_version})`),
    cell(report && formatDuration(report.uptime ?? 0)),
    mayAdminister() && memberActions(member, report),
  );
}

function memberSection() {
  const headings = say(
    "Member,Role,Term,Applied,Lag,Version,Uptime",
    "成员,角色,任期,已应用,落后,版本,运行时间",
  );
  return html(
    "section",
    {},
    html(
      "div",
      { class: "heading" },
      html("h2", {}, say("Members", "成员")),
      mayAdminister() && button(say("Add a member", "添加成员"), actions.addMember, "", ""),
      mayAdminister() && button(say("Compact", "压缩历史"), actions.compact, "", ""),
      mayAdminister() && button(say("Defragment", "整理碎片"), actions.defragment, "", ""),
    ),
    table(
      "members",
      [...headings.split(","), ...(mayAdminister() ? [say("Actions", "操作")] : [])],
      members().map(memberRow),
    ),
  );
}

function describeReason(reason: string | undefined, previous: string): string {
  const texts: Record<string, string> = {
    STARTED: say("It found no leader after starting.", "它启动后没有发现领导者。"),
    DISCONNECTED: say(`The connection to ${previous} was lost.`, `与 ${previous} 的连接中断了。`),
    SILENT: say(`No heartbeats arrived from ${previous}.`, `没有收到 ${previous} 的心跳。`),
    HANDED_OVER: say(`It took over from ${previous}, which stepped down.`, `${previous} 主动交出了领导权。`),
    MOVED: say(
      `An operator transferred leadership from ${previous}.`,
      `运维人员从 ${previous} 转移了领导权。`,
    ),
    NO_QUORUM: say(`No majority answered ${previous}.`, `${previous} 没有得到多数成员的响应。`),
    SLOW: say(
      `The disk, network or CPU of ${previous} was too slow.`,
      `${previous} 的磁盘、网络或 CPU 太慢。`,
    ),
    REMOVED: say(`An operator removed ${previous}.`, `运维人员移除了 ${previous}。`),
  };
  return texts[reason ?? ""] ?? say("No running member knows the reason.", "正在运行的成员都不知道原因。");
}

function eventItem(age: number, event: string, reason: string) {
  return html(
    "li",
    {},
    html(
      "span",
      { class: "small", title: formatTime(overviewTime - age) },
      say(`${formatDuration(age)} ago`, `${formatDuration(age)}前`),
    ),
    html("p", {}, html("b", {}, event), reason),
  );
}

function leaderSection() {
  const changes = overview.leader_changes ?? [];
  const items = changes.map(({ term, leader, age = 0, reason }, index) => {
    const previous =
      index > 0 ? nameOf(changes[index - 1].leader) : say("the previous leader", "上一任领导者");
    return eventItem(
      age,
      say(`${nameOf(leader)} won term\u00a0${term}. `, `${nameOf(leader)} 赢得任期\u00a0${term}。`),
      describeReason(reason, previous),
    );
  });
  const title = say("Leader changes", "领导者变更");
  return html(
    "section",
    {},
    html("div", { class: "heading" }, html("h2", {}, title)),
    lanes(),
    html("ol", { class: "leaders", tabindex: 0, "aria-label": title }, ...items.reverse()),
  );
}

// Lists the repairs of all members, the newest first.
function repairSection() {
  const texts: Record<string, string> = {
    store: say("began to replace its store. ", "开始替换自己的存储。"),
    replaced: say("replaced its old identity. ", "替换了自己的旧身份。"),
    joined: say("joined the cluster. ", "加入了集群。"),
  };
  const items = members()
    .flatMap(({ member, report }) => (report?.repairs ?? []).map((each) => ({ age: 0, ...each, member })))
    .sort((a, b) => a.age - b.age)
    .map(({ member, kind, age, reason }) =>
      eventItem(age, `${nameOf(member.ID)} ${texts[kind] ?? kind}`, reason ?? ""),
    );
  const title = say("Repairs", "自动修复");
  const heading = html("div", { class: "heading" }, html("h2", {}, title));
  const list = html("ol", { class: "leaders", tabindex: 0, "aria-label": title }, ...items);
  return items.length > 0 ? [html("section", {}, heading, list)] : [];
}

export const overviewView: View = () => () => [
  health(),
  html("div", { class: "columns" }, memberSection(), leaderSection()),
  ...repairSection(),
  charts(),
];
