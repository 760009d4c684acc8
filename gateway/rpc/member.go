package rpc

// HeaderMember is the request header with the email address of the member for whom an API key acts.
const HeaderMember = "Granary-Member"
