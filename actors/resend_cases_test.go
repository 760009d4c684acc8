package actors_test

import (
	"context"
)

// Calls that several cases use. See resendCase for their notation.
const (
	createKBText        = `kb.create {}`
	addDocumentText     = `kb.add_document {spec {document_id: "a" display_name: "a.txt" batch: "b"} source {$source}}`
	reprocessText       = `kb.reprocess_document {name: "a"}`
	setRuleText         = `kb.set_access_rule {rule {id: "staff" allow {principals: "everyone"}}}`
	beginImportText     = `kb.begin_import {create {} archive: "archive"}`
	rebuildText         = `kb.rebuild {rechunk: true hold: true}`
	promoteText         = `kb.promote_rebuild {}`
	createSiteText      = `kb.create_site {site_id: "web" site {address: "` + webAddress + `/"}}`
	createConnectorText = `kb.create_connector {connector_id: "drive" connector {type: "drive"
		settings {key: "url" value: "https://drive.example.com"} settings {key: "password" value: "hunter2"}}}`
	runSiteText         = `kb.run_site {name: "web"}`
	runConnectorText    = `kb.run_connector {name: "drive"}`
	createDraftText     = `kb.create_draft {draft_id: "d"}`
	addDraftSourceText  = `kb.add_draft_source {parent: "notes/drafts/d" spec {display_name: "a.txt"} source {$source}}`
	giveFeedbackText    = `kb.give_feedback {feedback {rating: 1 query: "holidays"}}`
	setQuestionText     = `kb.set_test_questions {questions {query: "holidays" phrase: "days"}}`
	createTenantText    = `tenant.create_tenant {}`
	deleteTenantText    = `tenant.delete_tenant {}`
	suspendTenantText   = `tenant.suspend_tenant {}`
	createAPIKeyText    = `tenant.create_key {id: "k" mac: "mac" request {grants {role: "viewer"}}}`
	revokeKeyText       = `tenant.revoke_key {name: "apiKeys/k"}`
	createPublicKeyText = `tenant.create_public_key {id: "k" request {knowledge_base: "notes"}}`
	bindRoleText        = `tenant.bind_role {subject: "bob" grant {role: "editor"}}`
	unbindRoleText      = `tenant.unbind_role {subject: "bob"}`
	createWorkspaceText = `tenant.create_workspace {workspace_id: "legal"}`
	addMemberText       = `tenant.change_group {group: "staff" add: "user:bob"}`
	createMemberText    = `tenant.create_member {id: "m" request {email: "ada@example.com"}
		invitation {digest: "1" ttl {seconds: 3600}}}`
	deleteMemberText  = `tenant.delete_member {name: "ada@example.com"}`
	createWebhookText = `tenant.create_webhook {id: "w" salt: "salt" request {webhook {url: "` + hooks + `"}}}`
	registerText      = `tenant.register {id: "other" uid: "uid" create_time {}}`
)

// resendCases has a case for each write that the cluster may resend.
var resendCases = []resendCase{
	// Knowledge base
	{write: createKBText},
	{
		before:  []string{createKBText},
		write:   `kb.update {knowledge_base {display_name: "One"} update_mask {paths: "display_name"}}`,
		between: []string{`kb.update {knowledge_base {display_name: "Two"} update_mask {paths: "display_name"}}`},
	},
	{prepare: hold("Erase"), before: []string{createKBText}, write: `kb.delete {}`},
	{before: []string{createKBText, addDocumentText}, write: `kb.check {repair: true}`, storesNothing: true},
	{before: []string{createKBText}, write: `kb.wake {}`, storesNothing: true},
	{before: []string{createKBText}, write: `kb.tenant_changed {}`, storesNothing: true},
	{
		before:        []string{createKBText, addDocumentText},
		write:         `kb.storage {give_back: true}`,
		storesNothing: true,
	},
	{write: `kb.reserve_for_restore {id: "restore"}`, storesNothing: true},
	{write: beginImportText},
	{before: []string{beginImportText}, write: `kb.end_import {uid: "$uid"}`},

	// Documents
	{
		before:  []string{createKBText},
		write:   addDocumentText,
		erases:  true,
		between: []string{`kb.delete_document {name: "a"}`},
	},
	{
		before: []string{createKBText},
		write:  `kb.add_documents {documents {spec {display_name: "a.txt"} source {$source}}}`,
	},
	{
		before: []string{createKBText},
		write:  `kb.add_each {request_hash: "h" documents {spec {display_name: "a.txt"} source {$source}}}`,
	},
	{
		before: []string{createKBText},
		write:  `kb.upsert_documents {request_hash: "h" documents {spec {document_id: "a"} source {$source}}}`,
	},
	{
		before: []string{createKBText, addDocumentText},
		write:  `kb.update_document {document {name: "a" display_name: "b.txt"} update_mask {paths: "display_name"}}`,
	},
	{
		before: []string{createKBText, addDocumentText},
		write:  `kb.batch_update {updates {document_id: "a" set_metadata {key: "k" value {text: "v"}}}}`,
	},
	{before: []string{createKBText}, write: `kb.declare_table {table: "t.csv" no_totals: true}`},
	{before: []string{createKBText, addDocumentText}, write: reprocessText},
	{
		before: []string{createKBText, addDocumentText},
		write:  `kb.batch_change {names: "a" action: DOCUMENT_ACTION_REPROCESS}`,
	},
	{
		prepare: hold("Parse"),
		before:  []string{createKBText, addDocumentText},
		write:   `kb.cancel_document {name: "a"}`,
		between: []string{reprocessText},
	},
	{
		prepare: hold("Parse"),
		before:  []string{createKBText, addDocumentText},
		write:   `kb.batch_cancel {batch: "b"}`,
		between: []string{reprocessText},
	},
	{
		before:  []string{createKBText, addDocumentText},
		write:   `kb.delete_document {name: "a"}`,
		between: []string{addDocumentText},
	},
	{
		before:  []string{createKBText, addDocumentText},
		write:   `kb.batch_delete {names: "a"}`,
		between: []string{addDocumentText},
	},
	{
		prepare: addTenantFile,
		before:  []string{createKBText, `kb.add_document {spec {document_id: "$file"} source {file: "$file"}}`},
		write:   `kb.drop_file {file: "$file"}`,
	},
	{
		before: []string{`kb.create {keep_versions {seconds: 86400}}`, addDocumentText},
		write:  `kb.restore {revision: 1 delete_newer: true}`,
		erases: true,
	},

	// Access rules
	{
		before:  []string{createKBText},
		write:   `kb.set_folder_access {folder: "hr" access {allow {principals: "everyone"}}}`,
		between: []string{`kb.set_folder_access {folder: "hr" access {allow {principals: "user:ada"}}}`},
	},
	{
		before:  []string{createKBText, `kb.set_folder_access {folder: "hr" access {allow {principals: "user:ada"}}}`},
		write:   `kb.follow_folders {renamed {from_folder: "hr" to_folder: "people"}}`,
		between: []string{`kb.set_folder_access {folder: "people" remove: true}`},
	},
	{
		before:  []string{createKBText},
		write:   setRuleText,
		between: []string{`kb.set_access_rule {rule {id: "staff" allow {principals: "user:ada"}}}`},
	},
	{
		before:  []string{createKBText, setRuleText},
		write:   `kb.delete_access_rule {id: "staff"}`,
		between: []string{setRuleText},
	},

	// Generations
	{before: []string{createKBText, addDocumentText}, write: rebuildText},
	{
		before:  []string{createKBText, addDocumentText, rebuildText},
		write:   `kb.control_rebuild {action: REBUILD_ACTION_CANCEL}`,
		between: []string{rebuildText},
	},
	{before: []string{createKBText, addDocumentText, rebuildText}, write: promoteText},
	{before: []string{createKBText, addDocumentText, rebuildText, promoteText}, write: `kb.roll_back {}`},

	// Sites and connectors
	{before: []string{createKBText}, write: createSiteText},
	{
		before: []string{createKBText, createSiteText},
		write:  `kb.update_site {site {name: "web" max_pages: 5} update_mask {paths: "max_pages"}}`,
	},
	{before: []string{createKBText, createSiteText}, write: runSiteText},
	{
		before:  []string{createKBText, createSiteText},
		write:   `kb.delete_site {name: "web"}`,
		between: []string{createSiteText},
	},
	{
		prepare: holdCrawls,
		before:  []string{createKBText, addDocumentText, createSiteText, runSiteText},
		write:   `kb.move_document {document_id: "a" origin: "` + webAddress + `/a" site: "web" site_run: 1}`,
	},
	{before: []string{createKBText}, write: createConnectorText},
	{
		before: []string{createKBText, createConnectorText},
		write:  `kb.update_connector {connector {name: "drive" paused: true} update_mask {paths: "paused"}}`,
	},
	{before: []string{createKBText, createConnectorText}, write: runConnectorText},
	{
		before:  []string{createKBText, createConnectorText},
		write:   `kb.delete_connector {name: "drive"}`,
		between: []string{createConnectorText},
	},
	{
		prepare: addDriveFile,
		before:  []string{createKBText, createConnectorText, runConnectorText},
		write: `kb.sync_item {attempt: "$attempt" fingerprint: "1"
			document {site: "drive" site_run: 1 spec {origin: "item" display_name: "a.txt"} source {$source}}}`,
	},

	// Drafts
	{before: []string{createKBText}, write: createDraftText},
	{
		before: []string{createKBText, createDraftText, addDraftSourceText},
		write:  `kb.commit_draft {name: "notes/drafts/d"}`,
	},

	// Search quality
	{before: []string{createKBText}, write: giveFeedbackText},
	{
		before:       []string{createKBText, giveFeedbackText},
		write:        `kb.erase_feedback {$feedback}`,
		logsEachCall: true,
	},
	{
		before:        []string{createKBText, `kb.search {query: "holidays"}`},
		write:         `kb.delete_unanswered {queries: "holidays"}`,
		storesNothing: true,
	},
	{before: []string{createKBText}, write: setQuestionText},
	{
		before:  []string{createKBText, setQuestionText},
		write:   `kb.delete_test_questions {ids: "q1"}`,
		between: []string{setQuestionText},
	},
	{
		before: []string{createKBText, setQuestionText},
		write:  `kb.record_test_run {run {revision: 2 results {question_id: "q1" rank: 1}}}`,
	},

	// Tenant
	{write: createTenantText},
	{write: `tenant.onboard_tenant {request {} key_id: "k" key_mac: "mac"}`},
	{write: `tenant.restore_tenant {state: $backup}`},
	{before: []string{createTenantText}, write: `tenant.update_tenant {display_name: "Acme"}`},
	{
		before:  []string{createTenantText},
		write:   suspendTenantText,
		between: []string{`tenant.resume_tenant {}`},
	},
	{
		before:  []string{createTenantText, suspendTenantText},
		write:   `tenant.resume_tenant {}`,
		between: []string{suspendTenantText},
	},
	{
		before:  []string{createTenantText},
		write:   deleteTenantText,
		between: []string{`tenant.undelete_tenant {}`},
	},
	{
		before:  []string{createTenantText, deleteTenantText},
		write:   `tenant.undelete_tenant {}`,
		between: []string{deleteTenantText},
	},
	{write: `tenant.update_config {default_config {retrieval {top_n: 7}}}`},
	{
		write:   `tenant.update_conversation_settings {retention_days: 7}`,
		between: []string{`tenant.update_conversation_settings {retention_days: 90}`},
	},
	{
		write:   `tenant.update_review_settings {answer_log: ANSWER_LOG_NAMED}`,
		between: []string{`tenant.update_review_settings {answer_log: ANSWER_LOG_OFF}`},
	},
	{write: `tenant.import_settings {workspaces {name: "workspaces/legal"}}`},
	{write: `tenant.wake {}`, storesNothing: true},

	// Keys, roles, workspaces and groups
	{write: createAPIKeyText, between: []string{revokeKeyText}},
	{before: []string{createAPIKeyText}, write: revokeKeyText},
	{
		before:  []string{createAPIKeyText},
		write:   `tenant.report_key_use {uses {key_id: "k" time {seconds: 1}}}`,
		between: []string{`tenant.report_key_use {uses {key_id: "k" time {seconds: 2}}}`},
	},
	{before: []string{createKBText}, write: createPublicKeyText, between: []string{revokeKeyText}},
	{
		before:  []string{createKBText, createPublicKeyText},
		write:   `tenant.update_public_key {name: "k" limits {answers_per_day: 9} update_mask {paths: "answers_per_day"}}`,
		between: []string{`tenant.update_public_key {name: "k" update_mask {paths: "answers_per_day"}}`},
	},
	{write: bindRoleText, between: []string{unbindRoleText}},
	{before: []string{bindRoleText}, write: unbindRoleText, between: []string{bindRoleText}},
	{write: createWorkspaceText},
	{
		before:  []string{createWorkspaceText},
		write:   `tenant.update_workspace {name: "legal" display_name: "Legal"}`,
		between: []string{`tenant.update_workspace {name: "legal" display_name: "Law"}`},
	},
	{
		before:  []string{createWorkspaceText},
		write:   `tenant.delete_workspace {name: "legal"}`,
		between: []string{createWorkspaceText},
	},
	{write: addMemberText, between: []string{`tenant.change_group {group: "staff" remove: "user:bob"}`}},
	{
		before:  []string{addMemberText},
		write:   `tenant.delete_group {group: "staff"}`,
		between: []string{addMemberText},
	},

	// The tenant's LLM
	{write: `tenant.set_llm {llm {model: "small"}}`, between: []string{`tenant.set_llm {llm {model: "large"}}`}},
	{
		before:  []string{`tenant.set_llm {llm {model: "small"}}`},
		write:   `tenant.delete_llm {}`,
		between: []string{`tenant.set_llm {llm {model: "large"}}`},
	},

	// The tenant's identity provider
	{
		write:   `tenant.set_identity_provider {identity_provider {issuer: "https://a.example.com"}}`,
		between: []string{`tenant.delete_identity_provider {}`},
	},
	{
		before:  []string{`tenant.set_identity_provider {identity_provider {issuer: "https://a.example.com"}}`},
		write:   `tenant.delete_identity_provider {}`,
		between: []string{`tenant.set_identity_provider {identity_provider {issuer: "https://b.example.com"}}`},
	},

	// Members
	{
		before: []string{
			createMemberText,
			`tenant.record_identity {issuer: "i" account: "1" subject: "1" email: "ada@example.com"}`,
		},
		write:   `tenant.relink_members {all: true}`,
		between: []string{`tenant.record_identity {issuer: "i" account: "2" subject: "2" email: "ada@example.com"}`},
	},
	{
		before: []string{createMemberText, `tenant.connect_app {email: "ada@example.com" app {name: "a"} claims {}}`},
		write:  `tenant.disconnect_app {app: "a"}`,
	},
	{
		before: []string{
			createMemberText,
			`tenant.change_group {group: "connector/_accounts/site/1" add: "user:bob@example.com"}`,
		},
		write:   `tenant.link_source_account {account: "site/1" member: "ada@example.com"}`,
		between: []string{`tenant.change_group {group: "connector/_accounts/site/1" add: "user:cy" replace: true}`},
	},
	{write: createMemberText, between: []string{deleteMemberText}},
	{before: []string{createMemberText}, write: deleteMemberText, between: []string{createMemberText}},
	{
		before:  []string{createMemberText},
		write:   `tenant.update_member {name: "ada@example.com" groups: "hr" update_mask {paths: "groups"}}`,
		between: []string{`tenant.update_member {name: "ada@example.com" update_mask {paths: "groups"}}`},
	},
	{
		before: []string{createMemberText},
		write:  `tenant.reset_member_password {name: "ada@example.com" invitation {digest: "2" ttl {seconds: 3600}}}`,
		between: []string{
			`tenant.reset_member_password {name: "ada@example.com" invitation {digest: "3" ttl {seconds: 3600}}}`,
		},
	},
	{
		before: []string{createMemberText, `tenant.start_session {email: "ada@example.com" invitation: "1"
			new_password_hash: "hash" session: "s" expire_time {seconds: 9000000000} idle_timeout {seconds: 3600}}`},
		write: `tenant.end_session {session: "s"}`,
	},
	{
		before: []string{createMemberText, `tenant.start_session {email: "ada@example.com" invitation: "1"
			new_password_hash: "hash" session: "s" expire_time {seconds: 9000000000} idle_timeout {seconds: 3600}}`},
		write: `tenant.revoke_sessions {email: "ada@example.com" request {others: true}}`,
		between: []string{`tenant.start_session {email: "ada@example.com" password_hash: "hash"
			session: "t" expire_time {seconds: 9000000000} idle_timeout {seconds: 3600}}`},
	},
	{
		before: []string{createMemberText, `tenant.start_session {email: "ada@example.com" invitation: "1"
			new_password_hash: "hash" session: "s" second_factor_change {id: "a" step: 1}}`},
		write: `tenant.reset_member_second_factor {name: "ada@example.com"}`,
		between: []string{`tenant.start_session {email: "ada@example.com" password_hash: "hash"
			session: "t" second_factor_change {id: "b" step: 1}}`},
	},
	{
		write:   `tenant.update_sign_in_policy {require_second_factor: true}`,
		between: []string{`tenant.update_sign_in_policy {}`},
	},

	// The tenant's lists and quotas
	{write: registerText},
	{
		before:  []string{registerText},
		write:   `tenant.unregister {id: "other" uid: "uid"}`,
		between: []string{`tenant.register {id: "other" uid: "next" create_time {}}`},
	},
	{
		before: []string{
			registerText,
			`tenant.bind_role {subject: "eve" grant {role: "admin" knowledge_base: "other"}}`,
			`tenant.unregister {id: "other" uid: "uid" deleted_by: "ada"}`,
		},
		write:   `tenant.claim_name {id: "other" created_by: "bob"}`,
		between: []string{`tenant.bind_role {subject: "eve" grant {role: "viewer" knowledge_base: "other"}}`},
	},
	{write: `tenant.hold_draft {uid: "uid" draft: "d" expire_time $tomorrow}`},
	{write: `tenant.add_file {spec {display_name: "a.txt" purpose: "assistants"} source {$source}}`},
	{prepare: addTenantFile, write: `tenant.delete_file {name: "files/$file"}`},
	{write: `tenant.issue_user_receipt {user: "bob" request_time {seconds: 1}}`},
	{write: `tenant.lease_tokens {meter: "calls" holder: "node" seq: 1 want: 10}`},
	{write: `tenant.lease_places {holder: "node" version: 1 want: 1}`},
	{
		before: []string{registerText},
		write:  `tenant.lease_storage {id: "other" uid: "uid" version: 1 need: 100}`,
	},

	// Webhooks
	{write: createWebhookText},
	{
		before:  []string{createWebhookText},
		write:   `tenant.update_webhook {webhook {name: "w" display_name: "One"} update_mask {paths: "display_name"}}`,
		between: []string{`tenant.update_webhook {webhook {name: "w"} update_mask {paths: "display_name"}}`},
	},
	{
		before: []string{createWebhookText},
		write:  `tenant.rotate_webhook_secret {request {name: "w"} salt: "next"}`,
	},
	{before: []string{createWebhookText}, write: `tenant.delete_webhook {name: "w"}`},
	{
		prepare: hold("Events"),
		before:  []string{createKBText, createWebhookText},
		write:   `tenant.report_events {knowledge_base: "notes" first_revision: 1 last_revision: 1}`,
	},
}

// hold blocks a step of the node's background work for as long as a case takes.
func hold(step string) func(*resendEnv) {
	return func(r *resendEnv) {
		r.faults.on(step, func(o op, _ func() error) error {
			<-o.ctx.Done()
			return o.ctx.Err()
		})
	}
}

// holdCrawls keeps a site's run from finishing.
func holdCrawls(r *resendEnv) {
	r.web.hold = func(ctx context.Context, _ string) error {
		<-ctx.Done()
		return ctx.Err()
	}
}

func addTenantFile(r *resendEnv) { r.file = r.addFile("a.txt", page("file", 1)).ID }

func addDriveFile(r *resendEnv) {
	r.drive.put("1", driveFile{path: "one.txt", text: "One.", readers: []string{"everyone"}})
}
